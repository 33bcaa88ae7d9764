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
    var environment: Environment { state.environment }
    private let state: StateDirectory

    /// - Parameters:
    ///   - base: the state to copy, or an empty one.
    ///   - place: the directory for the files.
    init(from base: ReplayOrigin, in place: String) throws {
        let directory = "\(place)/roost-log-\(UUID().uuidString)"
        defer { Self.removeNames(directory) }
        var settings = StateSettings()
        settings.tablesMax = StateTables.count
        switch base.source {
        case .nothing:
            state = try StateDirectory.scratch(directory, copyOf: nil, settings: settings)
        case .snapshot(let snapshot):
            state = try StateDirectory.scratch(directory, copyOf: snapshot.path, settings: settings)
        case .state(let found):
            try FileSystem.makeDirectory(directory)
            try Self.copy(found, to: "\(directory)/copy.mdb")
            state = try StateDirectory.scratch(
                "\(directory)/state",
                copyOf: "\(directory)/copy.mdb",
                settings: settings
            )
        }
        tables = try StateTables.open(state.environment)
        machine = try Machine(
            environment: state.environment,
            tables: tables,
            beginning: base.summary.appliedIndex,
            ensureRoom: nil
        )
    }

    private static func copy(_ state: InspectedState, to path: String) throws {
        let environment = try state.open()
        let target = try File(path, .replace)
        try environment.copy(to: target.descriptor, compact: true)
    }

    private static func removeNames(_ directory: String) {
        do {
            try FileSystem.removeDirectory("\(directory)/state")
            try FileSystem.removeDirectory(directory)
        } catch { Output.printError("failed to delete \(directory): \(error)") }
    }

    /// Applies entries in one transaction.
    @discardableResult
    func apply(_ entries: [CommittedEntry], bytes: Int) throws -> AppliedBatch {
        // Writing to a map without disk space would end the process.
        guard try state.ensureRoom(bytes + entries.count * Self.entryRoomBytes) else {
            throw InspectionFailure.other("no disk space for the rebuilt state; set --scratch")
        }
        return try machine.apply(entries)
    }

    private static let entryRoomBytes = 1_024

    /// Reads the current state.
    func read<Result>(_ body: (StateView) throws -> Result) throws -> Result {
        let transaction = try ReadTransaction(environment)
        return try body(StateView(transaction.reader, tables: tables))
    }
}
