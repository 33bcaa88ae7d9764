import Backup
import Bytes
import CheckedFiles
import Clocks
package import ConsulServer
import Glibc
import HTTP
import LogCommands
package import Logging
import MembershipDriver
import NIOCore
import NIOPosix
package import NodeRuntime
import Platform
import RaftStore
import Replica
import StateMachine
import Synchronization

/// Restores clients' snapshots into the running cluster, one at a time. The file is stored on this
/// node's disk and verified whole before the first of its rows is proposed.
package final class Restorer: Sendable {
    private let place: UploadPlace
    private let engine: Engine
    private let voters: ClusterRoom
    private let replica: ReplicaClient
    private let older: OlderRestores
    private let logger: Logger
    private let isTaken = Atomic<Bool>(false)

    package init(_ engine: Engine, logger: Logger) {
        place = UploadPlace(dataDirectory: engine.directory.path)
        self.engine = engine
        voters = ClusterRoom(engine: engine)
        replica = engine.replicaClient
        older = OlderRestores(engine: engine)
        self.logger = logger
    }

    package func beginUpload(isOfZooKeeper: Bool = false) async -> UploadResponse {
        guard !isTaken.exchange(true, ordering: .acquiringAndReleasing) else {
            return .failure(.text(409, "this server is receiving another snapshot; retry later"))
        }
        let file = UploadedFile(place, in: engine.borrowRoom(), isOfZooKeeper: isOfZooKeeper) {
            [self] in release()
        }
        do {
            try await NIOThreadPool.singleton.runIfActive { [place] in try place.create() }
        } catch { return .failure(failure(error)) }
        return .open(
            SnapshotUpload(
                append: { bytes, respond in self.append(bytes, to: file, respond) },
                restore: { order, respond in
                    Task { respond(await self.restore(file, as: order)) }
                }
            )
        )
    }

    private func append(
        _ bytes: [UInt8],
        to file: UploadedFile,
        _ respond: @escaping @Sendable (Response?) -> Void
    ) {
        let write: @Sendable (_ isActive: Bool) -> Void = { isActive in
            do {
                guard isActive else { throw RestoreError.stopping }
                try file.append(bytes)
                respond(nil)
            } catch {
                file.delete()
                respond(self.failure(error))
            }
        }
        guard file.needsRoom(for: bytes.count) else {
            return NIOThreadPool.singleton.submit { write($0 == .active) }
        }
        // The wait must not block the pool, which sends the download whose room it may wait for.
        do { _ = try BlockingThread(named: "roost-upload") { write(true) } } catch {
            respond(failure(error))
        }
    }

    private func release() {
        do { try place.remove() } catch {
            logger.error("failed to delete an uploaded snapshot: \(error)")
        }
        isTaken.store(false, ordering: .releasing)
    }

    private func restore(_ file: UploadedFile, as order: RestoreOrder) async -> RestoreResponse {
        do {
            return try await onOwnThread(named: "roost-restore") {
                defer { file.delete() }
                try file.confirm()
                return try self.restore(upload: file, as: order)
            }
        } catch { return .failure(failure(error)) }
    }

    private func restore(upload: UploadedFile, as order: RestoreOrder) throws -> RestoreResponse {
        let (room, isOfZooKeeper, header) = (upload.room, upload.isOfZooKeeper, order.header)
        upload.complete()
        try room.check()
        let began = HostClock.monotonic()
        var snapshot = try UnpackedSnapshot(
            place,
            in: room,
            level: header.level,
            isOfZooKeeper: isOfZooKeeper,
            older: older
        )
        defer { extendLifetime(snapshot) }
        snapshot.source.revivesTokens = order.revivesTokens
        (snapshot.source.delaysLocks, snapshot.source.lists) = (order.delaysLocks, order.lists)
        let loop = engine.loops.contexts[0].loop
        let live = try loop.submit { [engine] in engine.loops.replica(on: loop).stateSource }.wait()
        let delaysLocks = try admit(snapshot, as: order, in: live)
        try snapshot.decide(by: live)
        let overhead = try snapshot.source.overheadBytes()
        // Below level 13, its seal pushes each staged record into a second page.
        let copies = SnapshotTransferLimits.restoreCopies + (header.level < .thirteen ? 1 : 0)
        let needed = copies * snapshot.byteCount + overhead
        try voters.check(for: needed)
        try room.require(needed)
        var index: UInt64?
        if !order.isDryRun {
            let finishBytes = RestoreLimits.finishCopies * snapshot.byteCount + overhead
            var metadata = Self.metadata(of: snapshot, order, delaysLocks: delaysLocks)
            logger.notice("restoring a snapshot", metadata: metadata)
            var ending = propose(snapshot.source, header, finishBytes: finishBytes, in: room)
            for _ in 1..<RestoreLimits.attemptsMax where ending == .failed(.outdated) {
                logger.notice("rights have changed during the restore; starting it again")
                try snapshot.decide(by: live)
                ending = propose(snapshot.source, header, finishBytes: finishBytes, in: room)
            }
            metadata["milliseconds"] = "\(HostClock.monotonic() - began)"
            switch ending {
            case .restored(let restored): index = restored
            case .failed(let cause), .unknown(let cause):
                metadata["reason"] = "\(ending)"
                logger.error("failed to restore a snapshot", metadata: metadata)
                return .failure(cause.response(isCertain: ending == .failed(cause)))
            }
            metadata["index"] = "\(index ?? 0)"
            log(restored: snapshot, isOfZooKeeper: isOfZooKeeper, metadata)
        }
        let lines = snapshot.source.report.lines + snapshot.warnings.map { "warning: \($0)" }
        let remarks = RestoreRemarks(
            leftOut: snapshot.leftOut,
            delaysLocks: delaysLocks,
            lines: lines
        )
        return .restored(index: index, remarks)
    }

    private static func metadata(
        of snapshot: UnpackedSnapshot,
        _ order: RestoreOrder,
        delaysLocks: Bool
    ) -> Logger.Metadata {
        var metadata: Logger.Metadata = [
            "client": "\(order.header.client.endpoint)", "scope": "\(snapshot.source.scope)",
            "snapshot_index": "\(snapshot.source.summary.clientIndex)",
            "bytes": "\(snapshot.byteCount)",
        ]
        if order.revivesTokens { metadata["revive_tokens"] = "true" }
        if let lists = order.lists { metadata["lists"] = "\(lists.rawValue)" }
        if delaysLocks { metadata["delays_locks"] = "true" }
        return metadata
    }

    private func log(
        restored snapshot: UnpackedSnapshot,
        isOfZooKeeper: Bool,
        _ known: Logger.Metadata
    ) {
        var metadata = known
        if !snapshot.leftOut.isEmpty {
            metadata["left_out"] = "\(snapshot.leftOut.joined(separator: ", "))"
        }
        logger.notice("restored a snapshot", metadata: metadata)
        for warning in snapshot.warnings {
            logger.warning(
                "restored snapshot of \(isOfZooKeeper ? "ZooKeeper" : "Consul")",
                metadata: ["warning": "\(warning)"]
            )
        }
        // Consul's command and ZooKeeper's AdminServer show no response.
        let lines = snapshot.source.report.lines
        for line in lines.prefix(SnapshotTransferLimits.loggedDifferencesMax) {
            logger.notice(
                "the restore differs from its snapshot",
                metadata: ["object": "\(line)", "differences": "\(lines.count)"]
            )
        }
    }

    /// Refuses a snapshot that would do harm which the client has not accepted.
    /// - Returns: whether the cluster will grant no lock for a minute.
    private func admit(_ snapshot: UnpackedSnapshot, as order: RestoreOrder, in live: StateSource)
        throws -> Bool
    {
        let (source, level) = (snapshot.source, order.header.level)
        // A member of an older version could not decode the first step, and would stop.
        guard source.summary.level <= level else {
            throw RestoreError.aboveLevel(source.summary.level, cluster: level)
        }
        if source.summary.protection.acls == .deny, order.aclMode < .deny {
            throw RestoreError.exposesData
        }
        if snapshot.hasConsulsTokens, order.aclMode == .off { throw RestoreError.ignoresTokens }
        if level < .fourteen, !order.revivesTokens, source.scope.hasConsulData {
            let count = try live.read { view throws(StateError) in
                try source.countRevocations(in: view, at: HostClock.wall())
            }
            if count > 0 { throw RestoreError.revivesTokens(count: count) }
            if order.aclMode != .off {
                let last = try live.read { view throws(StateError) in try view.summary.restores }
                let isFirst = last.index == 0 || last.index == source.summary.restores.index
                guard isFirst else { throw RestoreError.followsRestore }
            }
        }
        guard order.delaysLocks else { return false }
        if try live.read({ view throws(StateError) in try source.endangersHolders(in: view) }) {
            throw RestoreError.endangersHolders(level)
        }
        return try live.read { view throws(StateError) in try source.isForeign(to: view) }
    }

    /// - Parameter finishBytes: the disk space that each voter must keep for the last step.
    private func propose(
        _ decided: RestoreSource,
        _ header: CommandHeader,
        finishBytes: Int,
        in room: BorrowedRoom
    ) -> RestoreSequence.Ending {
        var source = decided
        let id = UInt64.random(in: 1 ... .max)
        var sequence = RestoreSequence(id: id, beginning: source.beginning, header: header)
        var action = sequence.start(now: .now)
        let pause = AutoResetEvent()
        var uncheckedBytes = 0
        while true {
            switch action {
            case .propose(let payload, let delay):
                if delay > 0 { pause.wait(milliseconds: delay.milliseconds) }
                let completion = replica.proposeAndWait(payload)
                action = sequence.completed(completion, now: .now)
            case .readPiece:
                do {
                    let piece = try source.nextPiece()
                    uncheckedBytes += piece?.count ?? 0
                    if piece == nil || uncheckedBytes >= SnapshotTransferLimits.roomCheckBytes {
                        uncheckedBytes = 0
                        // A committed last step blocks all writes until it has disk space.
                        try room.require(finishBytes)
                        try voters.check(for: finishBytes)
                    }
                    action = sequence.read(piece, now: .now)
                } catch {
                    action = sequence.giveUp(.local("\(error)"), now: .now)
                }
            case .end(let ending):
                if case .restored = ending { awaitOwnTokens(id: id) }
                return ending
            }
        }
    }

    /// Waits until the configured tokens exist again, since the client may use them next.
    /// `SelfRegistration` proposes them after a restore; this waits for a no-op entry that is
    /// queued behind them.
    private func awaitOwnTokens(id: UInt64) {
        let command = RestoreCommand(id: id, .abandon(ifPieceCount: nil))
        _ = replica.proposeAndWait(command.encode(CommandHeader()))
    }

    private func failure(_ error: any Error) -> Response {
        let status = (error as? RestoreError)?.status ?? 500
        logger.log(
            level: status == 500 ? .error : .warning,
            "refused to restore a snapshot",
            metadata: ["reason": "\(error)"]
        )
        var text = "nothing was restored: \(error)"
        if case BorrowedRoom.Shortage.refused = error {
            text +=
                "; a whole restore takes \(SnapshotTransferLimits.restoreCopies + 1) times the "
                + "size of the snapshot's state on this server, plus 100 MB"
        }
        return .text(status, text)
    }
}

/// A snapshot that is being uploaded. Its files are deleted when this object is released.
private final class UploadedFile: Sendable {
    let isOfZooKeeper: Bool
    let room: BorrowedRoom
    private let place: UploadPlace
    private let byteCount = Atomic<Int>(0)
    private let grantedBytes = Atomic<Int>(0)
    private let isComplete = Atomic<Bool>(false)
    /// Nil before the first piece, and once it is confirmed or deleted.
    private let archive = Mutex<CheckedFile?>(nil)
    private let isDeleted = Atomic<Bool>(false)
    private let onDelete: @Sendable () -> Void

    init(
        _ place: UploadPlace,
        in room: BorrowedRoom,
        isOfZooKeeper: Bool,
        onDelete: @escaping @Sendable () -> Void
    ) {
        self.room = room
        self.isOfZooKeeper = isOfZooKeeper
        self.place = place
        self.onDelete = onDelete
        // The client may have stalled. Once the upload is complete, the restore's next step fails.
        room.whenRevoked { [weak self] in
            guard let self, !isComplete.load(ordering: .acquiring) else { return }
            NIOThreadPool.singleton.submit { _ in self.delete() }
        }
    }

    deinit {
        guard !isDeleted.load(ordering: .acquiring) else { return }
        // Delete on the thread pool: this may run on an event loop, and a large file takes long.
        let file = archive.withLock { $0.take() }
        NIOThreadPool.singleton.submit { [onDelete, room] _ in
            // If this fails, closing the file frees its blocks.
            try? file?.discard()
            onDelete()
            extendLifetime(room)
        }
    }

    /// Whether appending so much waits for room.
    func needsRoom(for count: Int) -> Bool {
        byteCount.load(ordering: .acquiring) + count > grantedBytes.load(ordering: .relaxed)
    }

    /// Appends to the upload. Calls must not overlap.
    func append(_ bytes: [UInt8]) throws {
        try room.check()
        let (offset, end) = byteCount.add(bytes.count, ordering: .acquiringAndReleasing)
        if end > grantedBytes.load(ordering: .relaxed) {
            let wanted = end + min(end, SnapshotTransferLimits.roomCheckBytes)
            try room.require(wanted, at: place.archive)
            grantedBytes.store(wanted, ordering: .relaxed)
        }
        if offset == 0 {
            let created = try CheckedFile(at: place.archive)
            archive.withLock { $0 = created }
        }
        guard let file = archive.withLock({ $0 }) else {
            throw DiskError(.write, place.archive, code: ENOENT)
        }
        try file.append(bytes.rawSpan)
    }

    /// Checks that the disk has the upload, so that a lost page is not blamed on the client's file.
    func confirm() throws { try archive.withLock { $0.take() }?.confirm() }

    func complete() {
        isComplete.store(true, ordering: .releasing)
        room.keep(bytes: byteCount.load(ordering: .acquiring))
    }

    /// Deletes the upload. Call it before responding, so that the client can send another at once.
    func delete() {
        _ = archive.withLock { $0.take() }
        guard !isDeleted.exchange(true, ordering: .acquiringAndReleasing) else { return }
        onDelete()
        room.keep(bytes: 0)
    }
}
