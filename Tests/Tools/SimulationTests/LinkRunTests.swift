import Simulation
import Testing

@Suite struct LinkRunTests {
    @Test(arguments: LinkMutant.allCases)
    func `a bug on bad links is found`(_ mutant: LinkMutant) throws {
        let seeds = 1...LinkMutant.seedsMax
        let seed = try #require(seeds.first { LinkRun(seed: $0, mutant: mutant).run() != nil })
        #expect(LinkRun(seed: seed, scenario: mutant.scenario).run() == nil, "seed \(seed)")
    }

    @Test func `a leader with bad links does not win after the others have split their votes`() {
        let run = LinkRun(seed: 304_086_719, scenario: .smallPacketsOnly)
        #expect(run.run() == nil)
    }
}
