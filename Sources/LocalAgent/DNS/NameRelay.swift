import Bytes
import DNSServer
import Logging
import NIOCore

/// Passes DNS queries over UDP to a server, and to further ones if it does not answer in time. The
/// first response that belongs to the query is the client's.
final class NameRelay {
    private struct Pending {
        let client: SocketAddress
        /// As the client sent it.
        let query: ByteBuffer
        let question: NameQuestion
        var asked: [SocketAddress] = []
        /// When the next server is asked.
        var dueAt: Int64 = 0
    }

    private unowned let agent: AgentLoop
    private let servers: NameServers
    private let limits: AgentLimits
    private var front: DatagramPort?
    /// One socket for each address family.
    private var backs: [Bool: DatagramPort] = [:]
    /// By the ID that the servers see: it is random, so that nobody else can answer for them.
    private var pending: [UInt16: Pending] = [:]
    private var timer: Scheduled<Void>?

    init(_ agent: AgentLoop) {
        self.agent = agent
        servers = agent.nameServers
        limits = agent.configuration.limits
    }

    func start(
        _ address: SocketAddress,
        done: @escaping (Result<SocketAddress?, any Error>) -> Void
    ) {
        let port = DatagramPort(on: agent.eventLoop, logger: agent.logger) { [weak self] envelope in
            self?.received(query: envelope)
        }
        front = port
        port.open(address, done: done)
    }

    func stop() {
        timer?.cancel()
        front?.close()
        for port in backs.values { port.close() }
    }

    // MARK: Queries

    private func received(query envelope: AddressedEnvelope<ByteBuffer>) {
        guard let question = NameQuestion(envelope.data), !question.isResponse,
            pending.count < limits.pendingNamesMax
        else { return }
        agent.counts.names += 1
        if forward(envelope.data, after: nil, of: envelope.remoteAddress) { return }
        var id = UInt16(truncatingIfNeeded: agent.random())
        while pending[id] != nil { id &+= 1 }
        pending[id] = Pending(
            client: envelope.remoteAddress,
            query: envelope.data,
            question: question
        )
        ask(id)
        checkLater()
    }

    /// Sends the query to the next server, or once more to the first: datagrams may be lost.
    private func ask(_ id: UInt16) {
        guard var entry = pending[id] else { return }
        guard entry.asked.count < limits.nameAttemptsMax,
            let server = servers.next(after: entry.asked) ?? entry.asked.first
        else { return fail(id) }
        entry.asked.append(server)
        // Each attempt has twice the time of the one before: a server may have to ask others.
        let pause = limits.nameMilliseconds << (entry.asked.count - 1)
        entry.dueAt = agent.now().monotonic + pause
        pending[id] = entry
        var query = entry.query
        query.setInteger(id, at: query.readerIndex)
        back(to: server)?.send(query, to: server)
    }

    private func fail(_ id: UInt16) {
        guard let entry = pending.removeValue(forKey: id) else { return }
        agent.counts.unansweredNames += 1
        respond(NameQuestion.failure(of: entry.query), to: entry)
    }

    /// False if the query is not for recursors.
    private func forward(
        _ query: ByteBuffer,
        after response: ByteBuffer?,
        of client: SocketAddress
    ) -> Bool {
        agent.forwarder?.forward(query, after: response, by: .datagram) { [weak self] in
            self?.front?.send($0, to: client)
        } ?? false
    }

    private func back(to server: SocketAddress) -> DatagramPort? {
        let isIPv6 = server.protocol == .inet6
        if let port = backs[isIPv6] { return port }
        let port = DatagramPort(on: agent.eventLoop, logger: agent.logger) { [weak self] envelope in
            self?.received(response: envelope)
        }
        do {
            let anywhere = try SocketAddress(ipAddress: isIPv6 ? "::" : "0.0.0.0", port: 0)
            backs[isIPv6] = port
            port.open(anywhere) { [weak self] result in
                if case .failure = result { self?.backs[isIPv6] = nil }
            }
            return port
        } catch {
            agent.logger.warning("no UDP socket", metadata: ["error": "\(error)"])
            return nil
        }
    }

    // MARK: Responses

    private func received(response envelope: AddressedEnvelope<ByteBuffer>) {
        guard let response = NameQuestion(envelope.data), let entry = pending[response.id],
            response.answers(entry.question, id: response.id),
            entry.asked.contains(envelope.remoteAddress)
        else { return }
        pending[response.id] = nil
        servers.responded(envelope.remoteAddress)
        // Those that were asked before had their time.
        for other in entry.asked.prefix(while: { $0 != envelope.remoteAddress }) {
            servers.failed(other)
        }
        var message = envelope.data
        message.setInteger(entry.question.id, at: message.readerIndex)
        respond(message, to: entry)
    }

    private func respond(_ message: ByteBuffer, to entry: Pending) {
        if forward(entry.query, after: message, of: entry.client) { return }
        front?.send(message, to: entry.client)
    }

    // MARK: Time

    private func checkLater() {
        guard timer == nil, !pending.isEmpty else { return }
        timer = agent.pool.after(limits.nameMilliseconds / 3) { [weak self] in
            self?.timer = nil
            self?.askAgain()
            self?.checkLater()
        }
    }

    private func askAgain() {
        let now = agent.now().monotonic
        for (id, entry) in pending where entry.dueAt <= now { ask(id) }
    }
}
