import Foundation
import Simulation
import Testing

@Suite struct WatchRunTests {
    private func makeRun(seed: UInt64, mutant: WatchMutant? = nil) throws -> WatchRun {
        let directory = FileManager.default.temporaryDirectory.path
        return try WatchRun(seed: seed, mutant: mutant, directory: directory)
    }

    /// Three seeds in a row watch all routes.
    @Test(arguments: UInt64(1)...3)
    func `blocking queries keep their promises under faults`(seed: UInt64) throws {
        let command: Comment = "Tools/develop/simulate --watches --seed \(seed) --trace"
        #expect(try makeRun(seed: seed).run() == nil, command)
    }

    @Test func `every route that blocks has a watcher`() throws {
        #expect(try makeRun(seed: 1).unwatchedRoutes() == [], "add them to WatchedRoutes")
    }

    /// These seeds watch the catalog.
    @Test(arguments: WatchMutant.allCases)
    func `each mutant is found by its own check`(mutant: WatchMutant) throws {
        let symptom =
            switch mutant {
            case .answersUnconfirmed: "ends with an old result"
            case .keepsQueries: "still waits"
            case .givesUpAtElections: "fails while a majority is connected"
            case .losesWakes: "holds an old result"
            case .sleepsOnSameBody: "has slept"
            }
        let isFound = try stride(from: UInt64(1), to: 30, by: 3).contains {
            try makeRun(seed: $0, mutant: mutant).run()?.contains(symptom) == true
        }
        #expect(isFound)
    }
}
