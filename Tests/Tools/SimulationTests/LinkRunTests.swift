import Simulation
import Testing

@Suite struct LinkRunTests {
    @Test func `a leader with bad links does not win after the others have split their votes`() {
        let run = LinkRun(seed: 304_086_719, scenario: .smallPacketsOnly)
        #expect(run.run() == nil)
    }

    @Test func `a follower is not ready while its writes time out in a narrow link`() {
        #expect(LinkRun(seed: 1, scenario: .narrowFollower).run() == nil)
    }
}
