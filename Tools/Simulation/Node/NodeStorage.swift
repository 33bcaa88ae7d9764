import Bytes
import Foundation
import HistoryStore
import LMDB
import LogCommands
import Platform
import Raft
import RaftStore
import Replica
import StateMachine

/// A machine's state, snapshots and history: real files in a directory in memory.
///
/// Every process opens the state at a new path, so that it never shares a file with a predecessor
/// that is still closing.
final class NodeStorage {
    let snapshots: SnapshotStore
    private let directory: String
    private let mutant: Mutant?
    /// The corruption found in the current state.
    var divergence: Divergence?
    /// Those of the last durable checkpoint, which the next process must find.
    var durableRows: StateRows?
    /// A mutant has changed a state here.
    var hasRotted = false
    /// Synced bytes of each file of history. A process knows only what it has synced itself.
    private var durableHistory: [String: Int] = [:]
    private var number = 0
    /// The state's directory; nil if it was lost.
    private var current: String?

    init(directory: String, mutant: Mutant?) throws {
        self.directory = directory
        self.mutant = mutant
        try FileManager.default.createDirectory(
            atPath: directory,
            withIntermediateDirectories: true
        )
        snapshots = try SnapshotStore(directory: "\(directory)/snapshots")
    }

    var historyPath: String { History.path(in: directory) }

    /// An open state.
    struct State {
        let directory: StateDirectory
        let tables: StateTables
        let machine: Machine
        let marker: AppliedMarker

        var environment: Environment { directory.environment }
    }

    private static var settings: StateSettings {
        var settings = StateSettings(
            tables: StateTables.names,
            summaryPlace: StateTables.summaryPlace
        )
        settings.mapBytes = 128 << 20
        settings.shrinkingStepBytes = 750
        return settings
    }

    /// The last entry that an earlier process is known to have applied.
    var lastApplied: AppliedPosition? {
        get throws { try current.flatMap { try AppliedMarker.read(directory: $0)?.position } }
    }

    /// Opens the current state, or else the newest snapshot, or else an empty state.
    func open(_ levelMax: ClusterLevel, log: SimulatedLog) throws -> State {
        let path = try current ?? makeDirectory()
        let expected = current == nil ? nil : durableRows
        try mutant?.spoilClosedState(at: path)
        let sources = RebuildSources(snapshots: snapshots, log: log)
        let state = try StateDirectory.open(path, sources: sources, settings: Self.settings)
        current = path
        durableRows = try StateRows(state.environment)
        guard expected == nil || expected == durableRows, expected == nil || state.origin.isKept
        else {
            throw StoreError.database(
                "the state is not that of its last checkpoint: \(state.origin)"
            )
        }
        return try open(state, levelMax)
    }

    /// A state that belongs to no node.
    func openEmpty() throws -> OpenState {
        let file = try ScratchFile.open(try makeDirectory())
        let tables = try StateTables.open(file)
        return (try Machine(environment: file, tables: tables), tables, file)
    }

    /// Replaces the state by a snapshot.
    func install(_ manifest: SnapshotManifest, _ levelMax: ClusterLevel) throws -> State {
        let path = try current ?? makeDirectory()
        let state = try StateDirectory.install(
            manifest,
            at: path,
            snapshots: snapshots,
            settings: Self.settings
        )
        (current, divergence, durableRows) = (path, nil, try StateRows(state.environment))
        return try open(state, levelMax)
    }

    /// Keeps a snapshot's file readable at the returned path, as an open descriptor would.
    func hold(_ manifest: SnapshotManifest) throws -> String {
        number += 1
        let path = "\(directory)/held-\(number)"
        try FileManager.default.linkItem(atPath: snapshots.path(of: manifest), toPath: path)
        return path
    }

    /// Deletes the state; the next process starts from a snapshot.
    func loseState() {
        remove(current)
        current = nil
    }

    /// Call when a process has opened its history, which may cut files, and when it ends.
    func updateDurableSizes(of history: History) {
        var sizes: [String: Int] = [:]
        do {
            for (path, synced) in history.upkeep.durableSizes {
                let size = try File(path, .readWrite).size()
                sizes[path] = max(synced, min(durableHistory[path] ?? 0, size))
            }
        } catch { preconditionFailure("the simulator's own directory: \(error)") }
        durableHistory = sizes
    }

    /// Of what was not synced, leaves any first part, or all with zeros in any place.
    func tearHistory(_ history: History, _ dice: Dice) {
        do {
            for (path, _) in history.upkeep.durableSizes {
                let file = try File(path, .readWrite)
                let size = try file.size()
                let place = dice.number((durableHistory[path] ?? 0)...size)
                guard dice.chance(500) else {
                    try file.truncate(to: place)
                    continue
                }
                let zeros = [UInt8](repeating: 0, count: min(512, size - place))
                try file.write(zeros.rawSpan, at: place)
            }
        } catch { preconditionFailure("the simulator's own directory: \(error)") }
    }

    /// Replaces the disk by an empty one.
    func loseAll() {
        loseState()
        divergence = nil
        if FileSystem.exists(historyPath) { remove(historyPath) }
        do { for manifest in try snapshots.list() { try snapshots.remove(manifest) } } catch {
            preconditionFailure("the simulator's own directory: \(error)")
        }
    }

    /// - Returns: a new directory with links to the snapshots' files.
    func copySnapshots() -> String {
        do {
            let path = try makeDirectory()
            try link(from: "\(directory)/snapshots", to: path)
            return path
        } catch { preconditionFailure("the simulator's own directory: \(error)") }
    }

    /// Replaces the snapshots by those of `copySnapshots`; the state is lost.
    func restoreSnapshots(from path: String) {
        loseAll()
        do { try link(from: path, to: "\(directory)/snapshots") } catch {
            preconditionFailure("the simulator's own directory: \(error)")
        }
    }

    /// Skips an incoming snapshot and a new one, which are still written to.
    private func link(from source: String, to target: String) throws {
        let files = FileManager.default
        for name in try files.contentsOfDirectory(atPath: source)
        where !name.hasPrefix("incoming") && !name.hasSuffix(".tmp") {
            if files.fileExists(atPath: "\(target)/\(name)") { remove("\(target)/\(name)") }
            try files.linkItem(atPath: "\(source)/\(name)", toPath: "\(target)/\(name)")
        }
    }

    /// Moves the state to a new path for the next process.
    /// - Parameter losesUnflushed: the marker of what was applied has not reached the disk.
    func keepState(losesUnflushed: Bool = false) {
        guard let old = current else { return }
        do {
            let path = try makeDirectory()
            for name in try FileSystem.list(old) where name != "lock.mdb" {
                if name == "applied", losesUnflushed { continue }
                try FileSystem.copy("\(old)/\(name)", to: "\(path)/\(name)")
            }
            current = path
        } catch { preconditionFailure("the simulator's own directory: \(error)") }
        remove(old)
    }

    private func makeDirectory() throws -> String {
        number += 1
        let path = "\(directory)/state-\(number)"
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true)
        return path
    }

    private func remove(_ path: String?) {
        guard let path else { return }
        do { try FileManager.default.removeItem(atPath: path) } catch {
            preconditionFailure("the simulator's own directory: \(error)")
        }
    }

    func open(_ directory: StateDirectory, _ levelMax: ClusterLevel) throws -> State {
        let environment = directory.environment
        let tables = try StateTables.open(environment)
        if mutant == .appliesOwnLevel, levelMax > .one { try mutant?.spoilLevel(environment) }
        return State(
            directory: directory,
            tables: tables,
            machine: try Machine(environment: environment, tables: tables, levelMax: levelMax),
            marker: try AppliedMarker(directory: directory.path)
        )
    }
}

extension StateOrigin {
    /// Whether the state is the one that the last process has left.
    fileprivate var isKept: Bool { self == .crash || self == .closedCleanly }
}
