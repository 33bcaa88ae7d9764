import Raft
import RaftStore

/// A log that is never compacted, and durable at once.
final class MemoryLog: DurableLog {
    private(set) var restored: RestoredState
    private var stored: [Entry] = []

    init(_ restored: RestoredState) { self.restored = restored }

    var hardState: HardState { restored.hardState }
    let manifests: [SnapshotManifest] = []
    let room = Room.normal
    let progress: UInt64 = 0
    let byteCount = 0
    let hasGarbage = false
    let damage: LogDamage? = nil

    func reserve(entryBytes: Int, freesRoom: () -> Bool) -> String? { nil }
    func entryBytesMax() -> Int { .max }
    func record(_ manifest: SnapshotManifest, keeping count: Int) { recordAlone(manifest) }
    func recordAlone(_ manifest: SnapshotManifest) { compact(upTo: manifest.index) }
    func compact(upTo index: LogIndex) { preconditionFailure("a fleet takes no snapshots") }
    func compact(upToCheckpoint index: LogIndex) { compact(upTo: index) }
    func perform(_ upkeep: LogUpkeep, wait: (any DiskWait)?) { compact(upTo: .zero) }
    func noteDamage(inSegment number: UInt64, reason: String) { preconditionFailure(reason) }
    func close() {}

    func write(_ write: LogWrite, wait: (any DiskWait)?) {
        if let first = write.entries.first {
            stored.removeSubrange(place(of: first.index)...)
            stored += write.entries
        }
        restored.hardState = write.hardState
        restored.memberships = write.memberships ?? restored.memberships
    }

    private func place(of index: LogIndex) -> Int { Int(index.rawValue) - 1 }

    func firstIndex() throws(LogStorageError) -> LogIndex { LogIndex(1) }
    func lastIndex() throws(LogStorageError) -> LogIndex { stored.last?.index ?? .zero }
    func snapshot() throws(LogStorageError) -> SnapshotDescriptor? { nil }

    func term(at index: LogIndex) throws(LogStorageError) -> Term {
        guard place(of: index) < stored.count else {
            throw .unavailable(index: index, last: try lastIndex())
        }
        return index == .zero ? .zero : stored[place(of: index)].term
    }

    func entries(from: LogIndex, to: LogIndex, bytesMax: Int) throws(LogStorageError) -> [Entry] {
        guard place(of: to) <= stored.count else {
            throw .unavailable(index: to, last: try lastIndex())
        }
        var room = bytesMax
        let fitting = stored[place(of: from)..<place(of: to)].prefix { entry in
            room -= entry.weightBytes
            return room >= 0 || entry.index == from
        }
        return Array(fitting)
    }
}
