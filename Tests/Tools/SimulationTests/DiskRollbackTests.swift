import Foundation
import Testing

@testable import Simulation

/// Runs with older disks, lost tails and full leaders.
@Suite struct DiskRollbackTests {
    private func sweep(_ mutant: Mutant) -> SeedSweep {
        SeedSweep(mutant: mutant, directory: FileManager.default.temporaryDirectory.path)
    }

    @Test(arguments: [Mutant.forgetsItsLoss, .leadsWhenFull])
    func `a deliberate bug fails a run that passes without it`(_ mutant: Mutant) throws {
        var sweep = sweep(mutant)
        let found = try (1...UInt64(20)).first { try sweep.run(seed: $0).violation != nil }
        let seed = try #require(found, "\(mutant.name) does harm that no check sees")
        sweep.isMutantIdle = true
        let result = try sweep.run(seed: seed)
        #expect(result.violation == nil, "seed \(seed)")
        #expect(result.tally.lossesFound + result.tally.transfersForSpace > 0)
    }
}
