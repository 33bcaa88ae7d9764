import Foundation
import Testing

@testable import Simulation

@Suite struct OrderRunTests {
    private let directory = FileManager.default.temporaryDirectory.path

    @Test(arguments: [
        (Mutant.skipsForwardedWrite, "a gap in the writes"),
        (.swapsForwardedWrites, "writes out of order"), (.swapsReplies, "comes where"),
        (.readsTooEarly, "misses an earlier write"), (.readsTooLate, "sees a later write"),
        (.resumesInThePast, "back in time"),
    ])
    func `a client notices each fault of order`(_ mutant: Mutant, _ text: String) throws {
        let sweep = SeedSweep(mutant: mutant, directory: directory)
        let found = try (1...10).first { try sweep.run(seed: $0).violation?.contains(text) == true }
        #expect(found != nil, "repeat it with roost-sim --mutant \(mutant.name)")
    }

    @Test(arguments: [1, 2] as [UInt64])
    func `streams of writes keep their order under faults`(seed: UInt64) throws {
        var sweep = SeedSweep(mutant: .skipsForwardedWrite, directory: directory)
        sweep.isMutantIdle = true
        let result = try sweep.run(seed: seed)
        #expect(result.violation == nil)
        #expect(result.tally.requests > 100)
    }
}
