import Bytes
import Listeners
import NIOCore
import NIOPosix
import Platform
import Synchronization

extension HostResolver {
    /// A name's last addresses are used while they are looked up again: the handshake shows whether
    /// they are still right, and a name server that fails keeps no members apart.
    static let peers = HostResolver(
        caching: Caching(
            milliseconds: PeerLimits.lookupAgeMilliseconds,
            namesMax: PeerLimits.hostNamesMax,
            servesExpired: true
        )
    ) { name throws(HostLookup.Failure) in
        do throws(HostLookup.Failure) { return try HostLookup.addresses(of: name) } catch {
            guard let source = GreetingSources.address(of: name) else { throw error }
            return [source]
        }
    }

    /// Numeric ones; at least one.
    func addresses(
        of host: String,
        on loop: any EventLoop,
        _ limits: PeerLimits
    ) -> EventLoopFuture<[String]> {
        if (try? SocketAddress(ipAddress: host, port: 0)) != nil {
            return loop.makeSucceededFuture([host])
        }
        if let known = cachedAddresses(of: host) { return loop.makeSucceededFuture(known) }
        let found = loop.makePromise(of: [String].self)
        let waiter = ObjectIdentifier(found.futureResult)
        lookUp(host, for: waiter) { result in
            found.completeWith(result.mapError { DialError.lookup(host, $0.text) })
        }
        let timeout = loop.scheduleTask(in: .milliseconds(limits.lookupMilliseconds)) {}
        // It also ends when the event loop does, which must not be left with a promise.
        timeout.futureResult.whenComplete { _ in
            self.cancel(host, for: waiter)
            found.fail(DialError.lookup(host, "no response"))
        }
        found.futureResult.whenComplete { _ in timeout.cancel() }
        return found.futureResult
    }
}

/// Where members' greetings came from, by the host names that they gave. That address stands in for
/// a name that does not resolve: Kubernetes may publish a pod's name only once the pod is ready,
/// which it is not before the leader has reached it.
enum GreetingSources {
    private static let addresses = Mutex<[String: String]>([:])

    /// - Parameter advertised: HOST:PORT in a greeting that was accepted.
    static func record(_ source: SocketAddress?, of advertised: String) {
        guard let name = HostPort(advertised)?.host, let address = source?.ipAddress else { return }
        addresses.withLock { addresses in
            if addresses.count >= PeerLimits.hostNamesMax { addresses = [:] }
            addresses[name] = address
        }
    }

    fileprivate static func address(of name: String) -> String? { addresses.withLock { $0[name] } }
}

/// Gives NIO addresses that are known already, so that its timeout is that of connecting alone.
struct KnownAddresses: Resolver, Sendable {
    let addresses: [String]
    let loop: any EventLoop

    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        loop.makeSucceededFuture(sockets(port).filter { $0.protocol == .inet })
    }

    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        loop.makeSucceededFuture(sockets(port).filter { $0.protocol == .inet6 })
    }

    func cancelQueries() {}

    private func sockets(_ port: Int) -> [SocketAddress] {
        addresses.compactMap { try? SocketAddress(host: $0, port: port) }
    }
}
