import Simulation
import Testing

@Suite struct EnsembleRunTests {
    @Test func `votes follow reconfigs and autopilot under faults, and never lose the quorum`() {
        var met: Set<EnsembleEvent> = []
        for seed: UInt64 in 1...20 {
            let run = EnsembleRun(seed: seed)
            #expect(run.run() == nil, "Tools/develop/simulate --ensemble --seed \(seed) --trace")
            met.formUnion(run.events.keys)
        }
        #expect(met == Set(EnsembleEvent.allCases))
    }

    /// Only that leader had the entry that took its vote, and the others needed that vote.
    @Test func `a cluster of two voters recovers when its leader dies during its own demotion`() {
        #expect(EnsembleRun(seed: 830_225_779).run() == nil)
    }
}
