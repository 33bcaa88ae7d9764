import Foundation
import Simulation
import Testing

@Suite struct AgentRunTests {
    private let directory = FileManager.default.temporaryDirectory.path

    @Test func `the catalog has the living machines after each of their faults`() throws {
        var met: Set<AgentFault> = []
        for seed: UInt64 in 1...30 where seed <= 4 || met.count < AgentFault.allCases.count {
            let run = try AgentRun(seed: seed, directory: directory)
            #expect(run.run() == nil, "Tools/develop/simulate --agents --seed \(seed) --trace")
            met.formUnion(run.faults.keys)
        }
        #expect(met == Set(AgentFault.allCases))
    }

    @Test func `the same seed gives the same run`() throws {
        let runs = try (0..<2).map { _ in try AgentRun(seed: 1, directory: directory) }
        #expect(runs[0].run() == runs[1].run())
        #expect(runs[0].digest == runs[1].digest)
    }
}
