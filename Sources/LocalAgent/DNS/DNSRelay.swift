import Bytes
import DNSServer
import Logging
import NIOCore

/// Passes DNS queries over UDP to a server, and to further ones if it does not answer in time. The
/// first response that belongs to the query is the client's.
final class DNSRelay {
    private struct Pending {
        let client: Client
        /// As the client sent it.
        let query: ByteBuffer
        let question: DNSQuestion
        var asked: [SocketAddress] = []
        /// When the next server is asked.
        var dueAt: Int64 = 0
    }

    /// Where a response goes.
    private struct Client {
        let channel: any Channel
        let query: AddressedEnvelope<ByteBuffer>

        func send(_ response: ByteBuffer) {
            channel.writeAndFlush(query.reply(with: response), promise: nil)
        }
    }

    private unowned let agent: AgentLoop
    private let servers: DNSServers
    private let limits: AgentLimits
    private lazy var ipv4 = upstreamSocket()
    private lazy var ipv6 = upstreamSocket()
    /// Clients over TCP, on all addresses.
    private var connectionCount = 0
    private var refusalLoggedAt: Int64?
    /// By the ID that the servers see: it is random, so that nobody else can answer for them.
    private var pending: [UInt16: Pending] = [:]
    private var timer: Scheduled<Void>?

    init(_ agent: AgentLoop) {
        self.agent = agent
        servers = agent.dnsServers
        limits = agent.configuration.limits
    }

    /// Reads queries from a UDP socket.
    func serve(datagrams channel: any Channel) throws {
        let reader = DatagramReader { [weak self] in self?.received(query: $0, on: $1) }
        try channel.pipeline.syncOperations.addHandler(reader)
    }

    /// Serves a client over TCP, or closes its connection if there are too many.
    func serve(connection channel: any Channel) throws {
        guard connectionCount < limits.dnsConnectionsMax else {
            logRefusal()
            throw AgentError.system("too many DNS connections")
        }
        connectionCount += 1
        channel.closeFuture.assumeIsolated().whenComplete { [weak self] _ in
            self?.connectionCount -= 1
        }
        try channel.pipeline.syncOperations.addHandler(DNSStream(agent))
    }

    private func logRefusal() {
        let now = agent.now().monotonic
        if let refusalLoggedAt, now - refusalLoggedAt < limits.dnsIdleMilliseconds { return }
        refusalLoggedAt = now
        let limit = limits.dnsConnectionsMax
        agent.logger.warning("too many DNS connections", metadata: ["limit": "\(limit)"])
    }

    func stop() {
        timer?.cancel()
        ipv4.close()
        ipv6.close()
    }

    // MARK: Queries

    private func received(query envelope: AddressedEnvelope<ByteBuffer>, on channel: any Channel) {
        guard let question = DNSQuestion(envelope.data), !question.isResponse,
            pending.count < limits.pendingQueriesMax
        else { return }
        agent.counts.dnsQueries += 1
        let client = Client(channel: channel, query: envelope)
        if forward(envelope.data, after: nil, of: client) { return }
        var id = UInt16(truncatingIfNeeded: agent.random())
        while pending[id] != nil { id &+= 1 }
        pending[id] = Pending(
            client: client,
            query: envelope.data,
            question: question
        )
        ask(id)
        checkLater()
    }

    /// Sends the query to the next server, or once more to the first: datagrams may be lost.
    private func ask(_ id: UInt16) {
        guard var entry = pending[id] else { return }
        guard entry.asked.count < limits.dnsAttemptsMax,
            let server = servers.next(after: entry.asked)
                ?? entry.asked.first(where: servers.mayAsk)
        else { return fail(id) }
        entry.asked.append(server)
        // Each attempt has twice the time of the one before: a server may have to ask others.
        let pause = limits.dnsMilliseconds << (entry.asked.count - 1)
        entry.dueAt = agent.now().monotonic + pause
        pending[id] = entry
        var query = entry.query
        query.setInteger(id, at: query.readerIndex)
        (server.protocol == .inet6 ? ipv6 : ipv4).send(query, to: server)
    }

    private func fail(_ id: UInt16) {
        guard let entry = pending.removeValue(forKey: id) else { return }
        agent.counts.unansweredDNSQueries += 1
        respond(DNSQuestion.failure(of: entry.query), to: entry)
    }

    /// False if the query is not for recursors.
    private func forward(
        _ query: ByteBuffer,
        after response: ByteBuffer?,
        of client: Client
    ) -> Bool {
        agent.forwarder?.forward(query, after: response, by: .datagram, send: client.send) ?? false
    }

    private func upstreamSocket() -> UpstreamSocket {
        UpstreamSocket(on: agent.eventLoop) { [weak self] in self?.received(response: $0) }
    }

    // MARK: Responses

    private func received(response envelope: AddressedEnvelope<ByteBuffer>) {
        guard let response = DNSQuestion(envelope.data), let entry = pending[response.id],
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
        entry.client.send(message)
    }

    // MARK: Time

    private func checkLater() {
        guard timer == nil, !pending.isEmpty else { return }
        timer = agent.pool.after(limits.dnsMilliseconds / 3) { [weak self] in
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
