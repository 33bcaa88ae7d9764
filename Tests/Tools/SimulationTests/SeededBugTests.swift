import Foundation
import Testing

@testable import Simulation

@Suite struct SeededBugTests {
    private let directory = FileManager.default.temporaryDirectory.path

    @Test(arguments: SeededBug.all)
    func `every seeded bug is found`(_ bug: SeededBug) throws {
        let command = "Tools/develop/simulate \(bug)"
        let result = try bug.search(directory: directory)
        let found = try #require(result, "\(command) --seeds \(bug.seedsMax) finds nothing")
        // A whole run with random faults takes seconds, so only `--mutants` repeats those.
        guard bug.mode != nil || Mutant(rawValue: bug.name)?.scenario != nil else { return }
        let violation = try bug.violationWithout(seed: found.seed, directory: directory)
        #expect(violation == nil, "\(command) --seed \(found.seed) also fails without its bug")
    }
}
