import Simulation
import Testing

@Suite struct LinkRunTests {
    @Test func `a leader with bad links does not win after the others have split their votes`() {
        let run = LinkRun(seed: 304_086_719, scenario: .smallPacketsOnly)
        #expect(run.run() == nil)
    }
}
