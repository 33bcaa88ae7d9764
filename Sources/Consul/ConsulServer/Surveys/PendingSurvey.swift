import ConsulProtocol
import HTTP
import LogCommands
import Replica

/// A request that waits in the loop's `SurveyQueue`.
final class PendingSurvey {
    private weak var connection: ConsulConnection?
    private let read: ReadOptions

    init(_ read: ReadOptions) { self.read = read }

    private var blocks: Bool { read.index > 0 }

    func start(_ asked: Survey, on connection: ConsulConnection) {
        self.connection = connection
        connection.work = .survey(self)
        let (loop, options) = (connection.loop, connection.options)
        var survey = asked
        (survey.acceptsGzip, survey.isIndented) = (options.acceptsGzip, options.isIndented)
        (connection.options.acceptsGzip, connection.options.isIndented) = (false, false)
        loop.counts.queries += 1
        connection.record.timing.kind = blocks ? .waiting : .read
        // Only a client that blocks is given up when it closes its side.
        if blocks { connection.phase.block() } else { connection.phase.deferResponse() }
        let waiter = SurveyQueue.Waiter(
            client: connection.client.address.ip,
            minIndex: read.index,
            deadline: loop.replica.clock.monotonic() + (blocks ? read.waitMilliseconds : 0),
            isWanted: { [weak self] in self?.connection?.phase.isClosing == false },
            respond: { [weak self] in self?.finish(with: $0) }
        )
        loop.surveys.add(waiter, for: survey, on: loop)
    }

    private func finish(with shared: SharedResponse) {
        guard let connection, !connection.phase.isClosing else { return }
        connection.work = .none
        guard blocks else { return connection.end(with: shared.response) }
        connection.unblock(shared, at: connection.loop.replica.clock.microseconds())
    }
}
