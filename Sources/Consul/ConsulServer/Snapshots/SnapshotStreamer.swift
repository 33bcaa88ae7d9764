import Fairness
import HTTP
import Logging
import NIOCore

/// Sends a copy of the state in pieces. The next piece is read when the last one has been written,
/// so a slow client costs no memory. Use it on the loop's thread.
final class SnapshotStreamer {
    private let loop: ConsulLoop
    private weak var owner: ConsulConnection?

    init(for connection: ConsulConnection) {
        loop = connection.loop
        owner = connection
    }

    /// Nil once the client has gone.
    private var connection: ConsulConnection? { owner?.phase.isExporting == true ? owner : nil }

    func start(isStale: Bool) {
        owner?.work = .export(self)
        owner?.phase.beginExport()
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        loop.services.export(isStale) { response in
            bound.eventLoop.execute { bound.value.begin(response) }
        }
    }

    private func begin(_ response: ExportResponse) {
        guard let connection else { return }
        guard case .exported(let exported) = response else {
            return connection.end(with: SnapshotHandler.failure(response))
        }
        var head = SnapshotHandler.respond(exported, loop)
        connection.record.finishAudit(with: head)
        connection.options.apply(to: &head)
        connection.send(head)
        connection.transport.flush()
        sendNextPiece(of: exported)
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
            guard let connection else { return }
            let written = loop.eventLoop.makePromise(of: Void.self)
            written.futureResult.assumeIsolated().whenSuccess { self.sendNextPiece(of: exported) }
            connection.record.sent(
                LoadCounts(sentBytes: piece.count),
                to: connection.client,
                on: connection.loop
            )
            connection.transport.send(piece: ByteBuffer(bytes: piece), promise: written)
        case .success(nil): finish()
        case .failure(let error):
            loop.logger.error("failed to read snapshot", metadata: ["reason": "\(error)"])
            // The Content-Length was sent, so only this shows that the body is incomplete.
            connection?.abort()
        }
    }

    private func finish() {
        guard let connection else { return }
        connection.work = .none
        connection.phase.endExport()
        if case .stream(let stream) = connection.transport {
            stream.send(piece: ByteBuffer(), isLast: true, promise: nil)
        }
        let closes = loop.isRetiring || connection.options.connection == .close
        if closes { connection.close() } else { connection.flush() }
    }
}
