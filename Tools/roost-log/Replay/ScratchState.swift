import Foundation
import LMDB
import Platform
import RaftStore
import StateMachine

/// A temporary state for replays. Its files are unlinked once open, so that they vanish with the
/// process.
final class ScratchState {
    let machine: Machine
    let tables: StateTables
    let environment: Environment

    /// - Parameters:
    ///   - base: the state to copy, or an empty one.
    ///   - place: the directory for the files.
    init(from base: ReplayOrigin, in place: String) throws {
        let directory = "\(place)/roost-log-\(UUID().uuidString)"
        defer { Self.removeNames(directory) }
        switch base.source {
        case .nothing: environment = try ScratchFile.open(directory)
        case .snapshot(let snapshot):
            environment = try ScratchFile.open(directory, copyOf: snapshot.path)
        case .state(let found): environment = try ScratchFile.open(directory, copying: found.open())
        }
        tables = try StateTables.open(environment)
        machine = try Machine(
            environment: environment,
            tables: tables,
            beginning: base.summary.appliedIndex
        )
    }

    private static func removeNames(_ directory: String) {
        do { try FileSystem.removeDirectory(directory) } catch {
            Output.printError("failed to delete \(directory): \(error)")
        }
    }

    /// Applies entries in one transaction.
    @discardableResult
    func apply(_ entries: [CommittedEntry]) throws -> AppliedBatch {
        do { return try machine.apply(entries) } catch .storage(.diskFull) {
            throw InspectionFailure.other("no disk space for the rebuilt state; set --scratch")
        }
    }

    /// Reads the current state.
    func read<Result>(_ body: (StateView) throws -> Result) throws -> Result {
        let transaction = try ReadTransaction(environment)
        return try body(StateView(transaction.reader, tables: tables))
    }
}
