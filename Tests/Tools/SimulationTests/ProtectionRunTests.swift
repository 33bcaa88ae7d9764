import Foundation
import Simulation
import Testing

@Suite struct ProtectionRunTests {
    @Test(arguments: UInt64(1)...2)
    func `a closed cluster serves no stranger, whatever its servers' settings`(seed: UInt64) throws
    {
        let command: Comment = "Tools/develop/simulate --protection --seed \(seed) --trace"
        let directory = FileManager.default.temporaryDirectory.path
        let run = try ProtectionRun(seed: seed, mutant: nil, directory: directory)
        #expect(run.run() == nil, command)
    }
}
