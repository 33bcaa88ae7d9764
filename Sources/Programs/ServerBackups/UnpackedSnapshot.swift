import Backup
import ByteStreams
import Import
import LMDB
import LogCommands
import NodeRuntime
import Platform
import RaftStore
import Replica
import StateMachine

/// An uploaded snapshot of Roost, Consul or ZooKeeper, as a verified state at the cluster's level.
struct UnpackedSnapshot {
    var source: RestoreSource
    let byteCount: Int
    /// What an import of another server's snapshot left out, as "COUNT KIND" for each kind of
    /// record.
    private(set) var leftOut: [String] = []
    private(set) var warnings: [String] = []
    /// Whether it is Consul's and has tokens. Such a snapshot does not record the default policy.
    private(set) var hasConsulsTokens = false
    /// Keeps the state open.
    private let owner: AnyObject
    private let environment: Environment

    /// Unpacks and verifies the upload, and deletes the archive.
    /// - Parameter isOfZooKeeper: whether it came by the AdminServer. The port decides the format,
    ///   since each port grants different rights.
    init(
        _ place: UploadPlace,
        in room: BorrowedRoom,
        level: ClusterLevel,
        isOfZooKeeper: Bool,
        older: OlderRestores
    ) throws {
        do {
            if !isOfZooKeeper, let head = try Self.headOfOwn(place.archive) {
                try room.require(head.manifest.byteCount, at: place.stateFile)
                let (state, tables, saved) = try Self.unpack(place, level: level, older: older)
                source = try RestoreSource(state, tables, scope: .everything)
                (source.savedLevel, environment) = (saved, state)
                source.origin = .saved(at: head.time)
                (owner, byteCount) = (state, try state.usedBytes())
            } else {
                let file = place.archive
                let claim: RoomClaim = { bytes throws(StateError) in
                    do { try room.require(bytes) } catch { throw .file("\(error)") }
                }
                let (state, report) =
                    isOfZooKeeper
                    ? try ZooKeeperImport.convert(fileAt: file, to: place.state, claimRoom: claim)
                    : try ConsulImport.convert(fileAt: file, to: place.state, claimRoom: claim)
                let scope: RestoreScope = isOfZooKeeper ? .zooKeeper : .consul
                source = try RestoreSource(state.environment, state.tables, scope: scope)
                (owner, byteCount) = (state, try state.environment.usedBytes())
                (environment, source.origin) = (state.environment, .otherProgram)
                leftOut = report.leftOut.map { "\($0.count) \($0.kind)" }
                // A running server has its settings.
                warnings = report.warnings.filter { !$0.hasPrefix("the server starts only") }
                hasConsulsTokens = report.hasTokens
            }
        } catch { throw RestoreError.blamingFile(for: error) }
        try FileSystem.remove(place.archive)
        room.keep(bytes: byteCount)
    }

    /// Repeats the running cluster's revocations in the state.
    /// - Throws: `RestoreError` if the snapshot must not be restored.
    mutating func decide(by live: StateSource) throws {
        try live.read { view throws(StateError) in
            try source.decide(by: view, now: HostClock.wall())
        }
        if let reason = source.report.refusal { throw RestoreError.leaks(reason) }
        try ScratchFile.verify(environment)
    }

    /// The archive's head; nil if the file is not a snapshot of Roost.
    private static func headOfOwn(_ path: String) throws -> ArchiveHead? {
        do { return try BackupFile(path).describe() } catch {
            guard case .foreign = error else { throw error }
            return nil
        }
    }

    private static func unpack(
        _ place: UploadPlace,
        level: ClusterLevel,
        older: OlderRestores
    ) throws -> (Environment, StateTables, savedLevel: ClusterLevel) {
        try FileSystem.makeDirectory(place.state)
        try BackupFile(place.archive).unpack(to: place.stateFile)
        let state = try ScratchFile.open(place.state)
        let tables = try StateTables.open(state)
        let machine = try Machine(environment: state, tables: tables)
        let saved = machine.summary.level
        if level < .thirteen { try older.closeEndedSessions(in: machine, state, tables) }
        try machine.raiseLevel(to: level)
        try ScratchFile.verify(state)
        return (state, tables, saved)
    }
}

/// Why a snapshot is refused. The texts are for clients.
enum RestoreError: Error, CustomStringConvertible {
    case badFile(String)
    /// - Parameter free: the free bytes of each such voter, by its name.
    case votersLackRoom(needed: Int, free: [String: UInt64])
    case leaks(String)
    case revivesTokens(count: Int)
    case followsRestore
    case endangersHolders(ClusterLevel)
    case aboveLevel(ClusterLevel, cluster: ClusterLevel)
    case exposesData
    case ignoresTokens
    case stopping

    /// Turns an error that the file has caused into `badFile`, without this server's path. Any
    /// other error is returned unchanged.
    static func blamingFile(for error: any Error) -> any Error {
        switch error {
        case BackupError.damaged, BackupError.truncated, BackupError.foreign,
            BackupError.newerFormat, BackupError.state(.newerLevel):
            return RestoreError.badFile("\(error)")
        case ImportError.source(var cause) where cause.kind != .unreadable:
            cause.path = "the snapshot"
            return RestoreError.badFile("\(cause)")
        case ImportError.refused(_, let reason): return RestoreError.badFile(reason)
        default: return error
        }
    }

    var status: Int {
        switch self {
        case .badFile, .leaks, .revivesTokens, .followsRestore, .endangersHolders, .aboveLevel,
            .exposesData, .ignoresTokens:
            400
        case .votersLackRoom, .stopping: 500
        }
    }

    var description: String {
        switch self {
        case .badFile(let reason), .leaks(let reason): reason
        case .votersLackRoom(let needed, let free):
            "not enough disk space: each voter needs \(needed) free bytes, but "
                + free.sorted(by: <).map { "\($0) has \($1)" }.joined(separator: ", ")
                + "; the server that receives the file also needs room for one more copy"
        case .followsRestore:
            "below level 14 the cluster cannot tell which revocations its last restore has "
                + "removed. Upgrade all servers first, or give --revive-tokens (?revive-tokens) "
                + "and repeat all revocations since the snapshot"
        case .endangersHolders(let level):
            "at level \(level) this restore could give a lock to a second holder. Upgrade all "
                + "servers first, or stop all holders and give --no-lock-delay (?no-lock-delay)"
        case .revivesTokens(let count):
            "below level 14 a restore brings back deleted tokens, policies and roles, and undoes "
                + "their changes; that concerns \(count) of the snapshot's. Upgrade all servers "
                + "first, or allow it with --revive-tokens (?revive-tokens)"
        case .aboveLevel(let level, let cluster):
            "the snapshot needs level \(level), and the cluster is at level \(cluster); upgrade "
                + "all servers first, and do not hold the level"
        case .exposesData:
            "the snapshot's cluster denied access without a token, and this one would serve its "
                + "data to anybody; give the servers --acl-enabled true --acl-default-policy deny "
                + "first, or restore it as a new cluster with --data-dir"
        case .ignoresTokens:
            "the snapshot from Consul has tokens, and this cluster has no ACLs, so anybody could "
                + "read its data; give the servers --acl-enabled true and the "
                + "--acl-default-policy that Consul had, or use roost import consul"
        case .stopping: "agent is shutting down"
        }
    }
}

extension UploadPlace {
    fileprivate var stateFile: String { "\(state)/data.mdb" }
}
