import NodeStore
import Platform
import Raft
import RaftStore

/// The room on a machine's disk. It is ample, unless a `RoomRun` gives it a `size`.
///
/// The log takes the bytes of its `SimulatedDisk`, at 1/512 of a server's sizes. State, snapshots
/// and history count with sizes of that scale, whatever their real files take.
final class SimulatedVolume: SnapshotVolume {
    struct Size {
        var diskBytes: Int
        /// The size of the state, and of each snapshot, outside of a flood.
        var stateBytes: Int
    }

    /// The entries that each add new data, until one deletes all but `keptBytes` of it.
    struct Flood {
        let first: LogIndex
        var deletion: LogIndex?
        var keptBytes = 0

        func bytes(at index: LogIndex) -> Int {
            guard index > first else { return 0 }
            if let deletion, index >= deletion { return keptBytes }
            return index.count(after: first) * Overwriter.meanValueBytes
        }
    }

    static let scale = 512
    static let reserveBytes = StorageLimits.snapshotFreeBytesMin / scale

    var size: Size?
    var flood: Flood?
    /// The last entry that the state has applied.
    var applied = LogIndex.zero
    var historyBytes = 0
    /// The files of exports and uploads, and what has arrived of a leader's snapshot.
    var lentBytes = 0
    var incomingBytes = 0
    /// The snapshots that are being sent. They keep their room even if they are deleted.
    var sent: [LogIndex] = []
    /// How fast a snapshot reaches this machine; nil if that takes a moment.
    var linkBytesPerSecond: Int?
    /// Counts the snapshots that were offered to this machine; and each sender's last one.
    var offerCount = 0
    var lastOffers: [NodeID: Int] = [:]
    var mutant: RoomMutant?
    /// The files of another program.
    var foreignBytes = 0
    var isReadOnly = false
    /// The time by which each snapshot is late.
    var delayMicroseconds: Int64 = 0
    /// The server is told of ample room, so that its log grows as in versions up to 0.19.2.
    var hidesShortage = false
    /// How often a copy has found no room, writers were slowed, the log has made way, the
    /// snapshots have too, and a snapshot has become the state.
    var counts = (shortages: 0, slowdowns: 0, rescues: 0, refills: 0, moves: 0)
    /// The size that the copy has, and will have.
    private var copiedBytes = 0
    private var copyBytes = 0
    private let log: SimulatedLog
    private let snapshots: SnapshotStore

    init(log: SimulatedLog, snapshots: SnapshotStore) {
        (self.log, self.snapshots) = (log, snapshots)
    }

    var stateBytes: Int { stateBytes(at: applied) }

    func stateBytes(at index: LogIndex) -> Int {
        (size?.stateBytes ?? 0) + (flood?.bytes(at: index) ?? 0)
    }

    /// The indexes of the snapshots that have a file.
    private var stored: [LogIndex] {
        do { return try snapshots.list().map(\.index) } catch {
            preconditionFailure("the simulator's own directory: \(error)")
        }
    }

    /// Whether the newest recorded snapshot has made way for the leader's.
    var lacksNewestSnapshot: Bool {
        size != nil && log.manifests.last.map { !stored.contains($0.index) } == true
    }

    /// Call when a process ends, which closes its files.
    func closeFiles() { (lentBytes, sent) = (0, []) }

    /// Counts the files, and tells the log what they leave.
    /// - Returns: the free bytes.
    @discardableResult
    func recount() -> Int {
        guard let size else { return 1 << 40 }
        if !FileSystem.exists(snapshots.copyPath) { copiedBytes = 0 }
        if !FileSystem.exists(snapshots.incomingPath) { incomingBytes = 0 }
        let stored = stored
        let copies = [applied] + stored + Set(sent).subtracting(stored)
        let temporary = copiedBytes + incomingBytes + lentBytes + foreignBytes
        var room = copies.reduce(size.diskBytes - temporary) { $0 - stateBytes(at: $1) }
        // A state leaves the room for deletes free; its other rows wait in the buffer.
        if flood != nil { room = max(room, log.allocatedBytes + Self.reserveBytes * 3 / 16) }
        // History leaves some space free by itself.
        historyBytes = max(0, min(historyBytes, room - log.allocatedBytes - 2 * Self.reserveBytes))
        log.limit(toBytes: room - historyBytes)
        return max(0, room - historyBytes - log.allocatedBytes)
    }

    func measure(recorded: [SnapshotManifest]) -> SnapshotSpace {
        var space = SnapshotSpace(freeBytes: recount())
        guard size != nil else { return space }
        let stored = stored
        let sizes = recorded.map { stored.contains($0.index) ? stateBytes(at: $0.index) : 0 }
        (space.historyBytes, space.copiedBytes) = (historyBytes, copiedBytes)
        (space.newestBytes, space.olderBytes) = (sizes.last ?? 0, sizes.dropLast().reduce(0, +))
        (space.incomingBytes, space.reserveBytes) = (incomingBytes, Self.reserveBytes)
        // History that seems to be endless leaves the log no room to keep.
        if hidesShortage { (space.freeBytes, space.historyBytes) = (1 << 40, 1 << 40) }
        return space
    }

    func dropHistory(byteCount: Int) {
        if byteCount > 0, byteCount <= historyBytes { historyBytes -= byteCount }
    }

    /// The simulated log has no file to copy, and a damaged snapshot takes no room.
    func keepDamagedLog(leaving bytes: Int) {}

    func dropDamagedFiles() -> Bool { false }

    /// Whether a state fits that is made from the leader's snapshot.
    func hasRoomForState(at index: LogIndex, in room: GrantedRoom) -> Bool {
        recount() - room.leftFreeBytes(by: .installation) >= stateBytes(at: index)
    }

    /// Takes the room for a job's writes, or fails it.
    func admit(_ job: SnapshotJob) throws(SnapshotError) {
        guard size != nil else { return }
        let bytes: Int
        switch job {
        case .beginCopy: (bytes, copyBytes) = (0, stateBytes)
        case .copy: bytes = (copyBytes - copiedBytes) / 2
        case .flushHistory: bytes = copyBytes - copiedBytes
        default: return
        }
        if isReadOnly { throw .manifest(path: "snapshots", reason: "read-only file system") }
        if hidesShortage { historyBytes = 0 }
        let free = recount()
        guard bytes <= free else { throw .noRoom(path: "snapshots", wanted: bytes, free: free) }
        copiedBytes += bytes
        recount()
    }
}
