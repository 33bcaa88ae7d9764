import ConsulProtocol
import LogCommands
import NIOCore
import Replica

/// Takes the body of a restore in pieces, and has it restored once it is complete. The client is
/// read only as fast as the disk writes, and until the request is allowed nothing is stored. Use it
/// on the loop's thread; releasing it before the body is complete deletes what was stored.
final class SnapshotReceiver {
    enum Event {
        /// The client may send its body.
        case opened
        /// `takesBody` may have become true.
        case hasRoom
        /// From now on the restore may take effect.
        case submitted
        /// `index`: of the restore; 0: it has failed.
        case ended(Response, index: UInt64)
    }

    let wantsContinue: Bool
    /// Whether the whole body has arrived.
    private(set) var isComplete = false
    private let loop: ConsulLoop
    private let onEvent: (Event) -> Void
    private var header = CommandHeader()
    /// Nil until it is open, and once it is submitted.
    private var upload: SnapshotUpload?
    private var held: [UInt8] = []
    private var isWriting = false
    /// When the client last sent something, or had to wait; monotonic milliseconds.
    private var progressedAt: Int64

    init(on loop: ConsulLoop, wantsContinue: Bool, onEvent: @escaping (Event) -> Void) {
        self.loop = loop
        self.wantsContinue = wantsContinue
        self.onEvent = onEvent
        progressedAt = loop.replica.clock.monotonic()
    }

    var takesBody: Bool { !isComplete && held.count < ConsulLimits.uploadHeldBytesMax }

    /// - Parameter now: monotonic milliseconds.
    func isStalled(now: Int64) -> Bool {
        takesBody && upload != nil && now - progressedAt > loop.limits.requestMillisecondsMax
    }

    /// The request is allowed.
    func start(as header: CommandHeader) {
        self.header = header
        loop.services.beginUpload(onLoop { $0.opened($1) })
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
        case .failure(let failure): fail(failure)
        case .open(let opened):
            upload = opened
            onEvent(.opened)
            advance()
            onEvent(.hasRoom)
        }
    }

    private func advance() {
        progressedAt = loop.replica.clock.monotonic()
        guard let upload, !isWriting else { return }
        if isComplete, held.isEmpty {
            self.upload = nil
            onEvent(.submitted)
            upload.restore(header, onLoop { $0.restored($1) })
        } else if isComplete || held.count >= ConsulLimits.uploadPieceBytes {
            isWriting = true
            upload.append(held, onLoop { $0.written($1) })
            held = []
        }
    }

    private func written(_ failure: AdminResponse?) {
        if let failure { return fail(failure) }
        isWriting = false
        advance()
        onEvent(.hasRoom)
    }

    private func restored(_ response: RestoreResponse) {
        var index: UInt64 = 0
        if case .ended(.restored(let restored), _) = response { index = restored }
        onEvent(.ended(SnapshotHandler.respond(response, loop), index: index))
    }

    private func fail(_ failure: AdminResponse) {
        onEvent(.ended(SnapshotHandler.respond(failure), index: 0))
    }

    /// A handler for other threads, which does nothing once the client has gone.
    private func onLoop<Value: Sendable>(
        _ body: @escaping @Sendable (SnapshotReceiver, Value) -> Void
    ) -> @Sendable (Value) -> Void {
        let reference = NIOLoopBound({ [weak self] in self }, eventLoop: loop.eventLoop)
        return { value in
            reference.eventLoop.execute {
                if let receiver = reference.value() { body(receiver, value) }
            }
        }
    }
}
