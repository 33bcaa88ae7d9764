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
}
