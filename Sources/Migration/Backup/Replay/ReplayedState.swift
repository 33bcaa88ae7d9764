import Bytes
package import LMDB
package import LogCommands
import RaftStore
package import StateMachine

/// A temporary state for replays. Its files are unlinked once open, so that they vanish with the
/// process.
package struct ReplayedState {
    package let machine: Machine
    package let environment: Environment
    private let tables: StateTables

    /// - Parameters:
    ///   - place: the directory for the files.
    ///   - beginning: the index of an empty state.
    ///   - open: fills the new folder, and opens it with `ScratchFile`.
    package init(
        in place: String,
        beginning: UInt64 = 0,
        open: (_ folder: String) throws -> Environment
    ) throws {
        let folder = "\(place)/roost-replay-\(Hexadecimal.text(UInt64.random(in: .min ... .max)))"
        let environment = try ScratchFolder.use(folder) { try open(folder) }
        try self.init(environment, beginning: beginning)
    }

    /// Replays in an environment that the caller has opened, and whose writes nobody else sees.
    package init(_ environment: Environment, beginning: UInt64 = 0) throws {
        self.environment = environment
        tables = try StateTables.open(environment)
        machine = try Machine(environment: environment, tables: tables, beginning: beginning)
    }

    /// Checks that the disk has kept what was applied. Call it at the end of a replay.
    package func verify() throws { try ScratchFile.verify(environment) }

    /// Repeats the revocations of a later state of the cluster.
    /// - Returns: a line for each object that no longer is as it was.
    /// - Throws: `UnsafeRestore` if the user must choose.
    package func repeatRevocations(
        of later: borrowing StateView,
        revivesTokens: Bool,
        lists: ListChoice?
    ) throws -> [String] {
        let report = try machine.repeatRevocations(
            of: later,
            revivesTokens: revivesTokens,
            lists: lists
        )
        if let reason = report.refusal { throw UnsafeRestore(reason: reason) }
        try verify()
        return report.lines
    }

    /// Reads the current state.
    package func read<Result>(_ body: (StateView) throws -> Result) throws -> Result {
        let transaction = try ReadTransaction(environment)
        return try body(StateView(transaction.reader, tables: tables))
    }
}

/// A past state that would show data or give rights to somebody who is not to have them.
package struct UnsafeRestore: Error, CustomStringConvertible {
    fileprivate let reason: String

    package var description: String { "nothing was restored: \(reason)" }
}
