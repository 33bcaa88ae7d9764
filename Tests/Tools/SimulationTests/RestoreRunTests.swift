import Foundation
import Simulation
import Testing

@Suite struct RestoreRunTests {
    @Test func `a restore is whole or absent, however it ends`() throws {
        var met: Set<RestoreRun.Ending> = []
        var (comparedCount, survivalCount) = (0, 0)
        for seed: UInt64 in 1...30 where seed <= 2 || met.count < RestoreRun.Ending.allCases.count {
            let directory = FileManager.default.temporaryDirectory.path
            let run = try RestoreRun(seed: seed, directory: directory)
            #expect(run.run() == nil, "Tools/develop/simulate --restores --seed \(seed) --trace")
            comparedCount += run.comparedCount
            survivalCount += run.survivalCount
            met.formUnion(run.endings.keys)
        }
        #expect(comparedCount > 0 && survivalCount > 0)
        #expect(met == Set(RestoreRun.Ending.allCases))
    }
}
