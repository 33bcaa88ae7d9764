import Logging
import NIOCore

/// Sends a copy of the state in pieces. The next piece is read when the last one has been written,
/// so a slow client costs no memory. Use it on the loop's thread.
final class SnapshotStreamer {
    enum Event {
        case refused(Response)
        /// The head of the response.
        case begins(Response)
        case piece(ByteBuffer, written: EventLoopPromise<Void>)
        case failed
        case ended
    }

    private let loop: ConsulLoop
    private let onEvent: (Event) -> Bool

    /// - Parameter onEvent: returns false, and has done nothing, if the client has gone.
    init(on loop: ConsulLoop, onEvent: @escaping (Event) -> Bool) {
        self.loop = loop
        self.onEvent = onEvent
    }

    func start(isStale: Bool) {
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        loop.services.export(isStale) { response in
            bound.eventLoop.execute { bound.value.begin(response) }
        }
    }

    private func begin(_ response: ExportResponse) {
        guard case .exported(let exported) = response else {
            _ = onEvent(.refused(SnapshotHandler.failure(response)))
            return
        }
        if onEvent(.begins(SnapshotHandler.respond(exported, loop))) { sendNextPiece(of: exported) }
    }

    private func sendNextPiece(of exported: Exported) {
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        exported.next { piece in
            bound.eventLoop.execute { bound.value.send(piece, of: exported) }
        }
    }

    private func send(_ result: Result<[UInt8]?, any Error>, of exported: Exported) {
        switch result {
        case .success(let piece?):
            let written = loop.eventLoop.makePromise(of: Void.self)
            written.futureResult.assumeIsolated().whenSuccess { self.sendNextPiece(of: exported) }
            let isTaken = onEvent(.piece(ByteBuffer(bytes: piece), written: written))
            if !isTaken { written.fail(ChannelError.ioOnClosedChannel) }
        case .success(nil): _ = onEvent(.ended)
        case .failure(let error):
            loop.logger.error("failed to read snapshot", metadata: ["reason": "\(error)"])
            _ = onEvent(.failed)
        }
    }
}
