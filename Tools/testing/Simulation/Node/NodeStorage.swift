import Bytes
import Foundation
import HistoryStore
import LMDB
import LogCommands
import NodeStore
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
    /// The rows of the last durable checkpoint, which the next process must find.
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

    /// Whether the state has the marker of a corruption.
    var isMarkedCorrupt: Bool {
        do {
            return try current.flatMap { try DivergenceMarker(directory: $0).read() } != nil
        } catch {
            preconditionFailure("the simulator's own directory: \(error)")
        }
    }

    private static var settings: StateSettings {
        var settings = StateSettings(
            tables: StateTables.names,
            summaryPlace: StateTables.summaryPlace
        )
        settings.memoryBytes = 256 << 20
        settings.mapBytes = 128 << 20
        settings.shrinkingStepBytes = 750
        return settings
    }

    /// Opens the state as a server's start does, and compares it with the last checkpoint.
    func open(on host: Host) throws -> OpenedStore {
        let path = try current ?? makeDirectory()
        var expected = current == nil ? nil : durableRows
        try mutant?.spoilClosedState(at: path)
        var sources = OpenedStore.Sources(
            node: host.id,
            log: host.log,
            snapshots: snapshots,
            statePath: path,
            settings: Self.settings
        )
        sources.lastApplied = try AppliedMarker.read(directory: path)?.position
        sources.levelMax = host.levelMax
        let opened = try OpenedStore.open(sources) { state throws(StoreError) in
            current = path
            do {
                durableRows = try StateRows(state.environment)
                try host.spoilLevel(of: state, by: mutant)
            } catch { throw .database("\(error)") }
            let isExpected = expected.take().map { $0 == durableRows && state.origin.isKept }
            guard isExpected ?? !state.origin.awaitsLeader else {
                throw .database("the state is not that of its last checkpoint: \(state.origin)")
            }
        }
        try opened.confirmContinuity()
        return opened
    }

    /// Plans the repair of a log as a server's start does.
    func repair(of log: DamagedLog) throws(StoreError) -> LogRepair {
        guard let current else { return try log.repair(behind: nil) }
        let repair = try log.repair(
            behindStateIn: current,
            snapshots: snapshots.directory,
            settings: Self.settings
        )
        if repair.forgotten != nil { try AppliedMarker.remove(directory: current) }
        return repair
    }

    var hasState: Bool { current != nil }

    /// Flips a bit of a snapshot. The links to its file keep the old bytes.
    func damage(_ manifest: SnapshotManifest, _ dice: Dice) {
        do {
            let path = snapshots.path(of: manifest)
            var bytes = try File(path, .readOnly).read(at: 0, count: manifest.byteCount)
            bytes[dice.number(0...(bytes.count - 1))] ^= 1 << dice.number(0...7)
            try FileSystem.replace(path, with: bytes, in: snapshots.directory)
        } catch { preconditionFailure("the simulator's own directory: \(error)") }
    }

    /// A state that belongs to no node.
    func openEmpty() throws -> OpenState {
        let file = try ScratchFile.open(try makeDirectory())
        let tables = try StateTables.open(file)
        return (try Machine(environment: file, tables: tables), tables, file)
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

    /// Damages the unsynced end of each file of history, by cutting it short or zeroing a part.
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
}

extension StateOrigin {
    /// Whether the state is the one that the last process has left.
    fileprivate var isKept: Bool { self == .crash || self == .closedCleanly }
}
