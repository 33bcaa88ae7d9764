import Listeners
import NIOCore
import NIOPosix
import Platform

extension HostResolver {
    /// A name's last addresses are used while they are looked up again: the handshake shows whether
    /// they are still right, and a name server that fails keeps no members apart.
    static let peers = HostResolver(
        caching: Caching(
            milliseconds: PeerLimits.lookupAgeMilliseconds,
            namesMax: PeerLimits.hostNamesMax,
            servesExpired: true
        )
    )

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
