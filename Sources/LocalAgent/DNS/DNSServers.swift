import Bytes
import Disk
import Logging
import NIOCore

/// The DNS ports of the servers, as addresses: a datagram cannot be sent to a name.
final class DNSServers {
    private unowned let agent: AgentLoop
    private var list: ServerList
    private var addresses: [HostPort: SocketAddress] = [:]
    private var timer: Scheduled<Void>?

    init(_ agent: AgentLoop) {
        self.agent = agent
        let configuration = agent.configuration
        let named = configuration.dnsServers
        list = ServerList(
            named.isEmpty ? Self.atDefaultPort(configuration.servers) : named,
            pause: configuration.limits.failureMilliseconds,
            random: agent.random()
        )
    }

    private static func atDefaultPort(_ servers: [HostPort]) -> [HostPort] {
        servers.map { HostPort(host: $0.host, port: ServerAddresses.dnsPort) }
    }

    func start() { resolve() }

    func stop() { timer?.cancel() }

    /// Servers that were found in the catalog.
    func learn(_ found: [HostPort]) {
        list.learn(found)
        resolve()
    }

    func next(after tried: [SocketAddress]) -> SocketAddress? {
        var passed = addresses.filter { tried.contains($0.value) }.map(\.key)
        let now = agent.now().monotonic
        while let server = list.next(after: passed, now: now) {
            if let address = addresses[server], agent.pool.allowsDNS(to: server.host) {
                return address
            }
            passed.append(server)
        }
        return nil
    }

    /// False for a server that is not of the agent's cluster.
    func mayAsk(_ address: SocketAddress) -> Bool {
        server(at: address).map { agent.pool.allowsDNS(to: $0.host) } ?? true
    }

    func responded(_ address: SocketAddress) {
        if let server = server(at: address) { list.responded(server) }
    }

    func failed(_ address: SocketAddress) {
        if let server = server(at: address) { list.failed(server, now: agent.now().monotonic) }
    }

    private func server(at address: SocketAddress) -> HostPort? {
        addresses.first { $0.value == address }?.key
    }

    /// Names are looked up on a thread of their own, which may take seconds, and again from time to
    /// time.
    private func resolve() {
        var names: [HostPort] = []
        for server in list.addresses {
            do {
                addresses[server] = try SocketAddress(ipAddress: server.host, port: server.port)
            } catch { names.append(server) }
        }
        timer?.cancel()
        guard !names.isEmpty else { return }
        let own = NIOLoopBound(self, eventLoop: agent.eventLoop)
        do throws(DiskError) {
            _ = try BlockingThread(named: "roost-names") { [names] in
                for server in names {
                    let address = try? SocketAddress.makeAddressResolvingHost(
                        server.host,
                        port: server.port
                    )
                    guard let address else { continue }
                    own.eventLoop.execute { own.value.addresses[server] = address }
                }
            }
        } catch {
            agent.logger.warning("failed to look up servers", metadata: ["error": "\(error)"])
        }
        let pause = agent.configuration.limits.resolveMilliseconds
        timer = agent.pool.after(pause) { [weak self] in self?.resolve() }
    }
}
