import ConsulProtocol
import Fairness
import HTTP
import HTTPServing
import Listeners
import Logging
import NIOCore
import Workers

/// Sends a snapshot or a `BodyFile` in pieces. The next piece is read when the last one has been
/// written, so a slow client costs no memory. Use it on the loop's thread.
final class BodyStreamer {
    private enum Source {
        case snapshot(Exported)
        case file(BodyFile)
    }

    private let loop: ConsulLoop
    private weak var owner: ConsulConnection?
    private var sentBytes = 0
    private var reading: WorkerJob?
    private(set) var memory: AddressBudget.Share?

    init(for connection: ConsulConnection) {
        loop = connection.loop
        owner = connection
    }

    /// The connection that receives the body; nil once the client has gone.
    private var connection: ConsulConnection? { owner?.phase.isExporting == true ? owner : nil }

    func start(_ head: Response, from file: BodyFile) {
        occupyConnection()
        send(head: head, of: .file(file))
    }

    func startSnapshot(isStale: Bool) {
        occupyConnection()
        let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
        loop.services.export(isStale) { response in
            bound.eventLoop.execute { bound.value.begin(response) }
        }
    }

    private func occupyConnection() {
        owner?.work = .export(self)
        owner?.phase.beginExport()
    }

    private func begin(_ response: ExportResponse) {
        guard let connection else { return }
        switch response {
        case .failure(let failure): connection.end(with: failure)
        case .exported(let exported):
            send(head: SnapshotHandler.respond(exported, loop), of: .snapshot(exported))
        }
    }

    private func send(head: Response, of source: Source) {
        guard let connection else { return }
        var head = head
        connection.record.finishAudit(with: head)
        connection.options.apply(to: &head)
        connection.send(head)
        connection.transport.flush()
        if head.omitsBody { finish() } else { sendNextPiece(of: source) }
    }

    private func sendNextPiece(of source: Source) {
        guard let connection else { return }
        switch source {
        case .snapshot(let exported):
            let bound = NIOLoopBound(self, eventLoop: loop.eventLoop)
            exported.next { piece in
                bound.eventLoop.execute { bound.value.send(piece, of: source) }
            }
        case .file(let file):
            if beginReading(file, for: connection) { return }
            let pause = TimeAmount.milliseconds(ServingLimits.memoryPollMilliseconds)
            loop.eventLoop.assumeIsolated().scheduleTask(in: pause) {
                self.sendNextPiece(of: source)
            }
        }
    }

    /// Reads the next piece on a worker. One change can start thousands of downloads, so each piece
    /// is charged to the memory budget for responses.
    /// - Returns: false if the budget or the workers have no room now.
    private func beginReading(_ file: BodyFile, for connection: ConsulConnection) -> Bool {
        let (budget, bytes) = (
            loop.connections.serving.responseMemory, ConsulLimits.bodyFilePieceBytes
        )
        let address = connection.transport.channel?.remoteAddress
        guard budget.hold(bytes, in: &memory, for: address, from: .halfOfBudget) else {
            return false
        }
        let (workers, offset) = (loop.services.workers, sentBytes)
        reading = workers.submit(for: connection.share, on: loop.eventLoop) { _ in
            Result<[UInt8]?, any Error> { try file.piece(at: offset) }
        } finish: { [weak self] in
            self?.send($0, of: .file(file))
        }
        return reading != nil
    }

    private func send(_ result: Result<[UInt8]?, any Error>, of source: Source) {
        switch result {
        case .success(let piece?):
            guard let connection else { return }
            let written = loop.eventLoop.makePromise(of: Void.self)
            written.futureResult.assumeIsolated().whenSuccess { self.sendNextPiece(of: source) }
            sentBytes += piece.count
            connection.record.sent(
                LoadCounts(sentBytes: piece.count),
                to: connection.client,
                on: connection.loop
            )
            connection.transport.send(piece: ByteBuffer(bytes: piece), promise: written)
        case .success(nil): finish()
        case .failure(let error):
            loop.logger.error("failed to read a download", metadata: ["reason": "\(error)"])
            // The head was already sent, so closing is the only way to report the error.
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
