import Clocks
import ConsulProtocol
import Fairness
import HTTP
import LogCommands
import NIOCore
import Replica

/// Takes the body of a restore in pieces, and has it restored once it is complete. The client is
/// read only as fast as the disk writes, and until the request is allowed nothing is stored. Use it
/// on the loop's thread; releasing it before the body is complete deletes what was stored.
final class SnapshotReceiver {
    private let wantsContinue: Bool
    /// Whether the whole body has arrived.
    private(set) var isComplete = false
    private let loop: ConsulLoop
    private weak var connection: ConsulConnection?
    private var order = RestoreOrder(CommandHeader())
    /// The upload in progress; nil before it is opened and after it is submitted.
    private var upload: SnapshotUpload?
    private var held: [UInt8] = []
    private var isWriting = false
    /// When the client last sent something, or had to wait.
    private var progressedAt: MonotonicTime

    init(for connection: ConsulConnection, wantsContinue: Bool) {
        self.connection = connection
        self.wantsContinue = wantsContinue
        loop = connection.loop
        progressedAt = loop.replica.clock.monotonic()
    }

    var takesBody: Bool { !isComplete && held.count < ConsulLimits.uploadHeldBytesMax }

    func isStalled(now: MonotonicTime) -> Bool {
        let silence = loop.replica.turns.listening.silence(since: progressedAt, until: now)
        return takesBody && upload != nil && silence > loop.limits.requestMillisecondsMax
    }

    /// Begins the upload, after the request has been authorized.
    func start(as order: RestoreOrder) {
        self.order = order
        _ = connection?.phase.awaitAdminResponse(.none)
        loop.services.beginUpload(loop.reply(to: self) { $0.opened($1) })
    }

    func append(_ bytes: ByteBuffer) {
        held.append(contentsOf: bytes.readableBytesView)
        advance()
    }

    func end() {
        isComplete = true
        advance()
    }

    private func opened(_ response: UploadResponse) {
        switch response {
        case .failure(let failure): finish(with: failure)
        case .open(let opened):
            upload = opened
            if wantsContinue { connection?.sendContinue() }
            advance()
            resumeReading()
        }
    }

    private func advance() {
        progressedAt = loop.replica.clock.monotonic()
        guard let upload, !isWriting else { return }
        if isComplete, held.isEmpty {
            self.upload = nil
            connection?.record.audit?.isSubmitted = !order.isDryRun
            upload.restore(order, loop.reply(to: self) { $0.restored($1) })
        } else if isComplete || held.count >= ConsulLimits.uploadPieceBytes {
            isWriting = true
            upload.append(held, loop.reply(to: self) { $0.written($1) })
            held = []
        }
    }

    private func written(_ failure: Response?) {
        if let failure { return finish(with: failure) }
        isWriting = false
        advance()
        resumeReading()
    }

    private func restored(_ response: RestoreResponse) {
        var index: UInt64 = 0
        if case .restored(let restored?, _) = response { index = restored }
        finish(with: SnapshotHandler.respond(response, loop), index: index)
    }

    /// Resumes reading from the client, since `takesBody` may have become true.
    private func resumeReading() {
        guard let connection else { return }
        if case .stream(let stream) = connection.transport { stream.acknowledge(bytes: 0) }
        connection.flush()
    }

    /// - Parameter index: the index of the restore, or 0 if it failed.
    private func finish(with response: Response, index: UInt64 = 0) {
        // The request is not measured, because its time was spent by the client and other threads.
        connection?.record.timing = RequestTiming(index: index)
        connection?.end(with: response)
    }
}
