import Listeners
import NIOCore
import NIOPosix
import Platform
import Synchronization

/// Finds the addresses of peers' host names.
///
/// Each lookup has a thread of its own, so a name without a response holds up no other. A name's
/// last addresses are used while they are looked up again: the handshake shows whether they are
/// still right, and a name server that fails keeps no members apart.
final class HostResolver: Sendable {
    typealias Lookup = @Sendable (String) throws(HostLookup.Failure) -> [String]

    static let system = HostResolver { name throws(HostLookup.Failure) in
        try HostLookup.addresses(of: name)
    }

    private struct Name {
        var addresses: [String] = []
        var lookedUpAt = NIODeadline.distantPast
        var isRunning = false
        var waiting: [EventLoopPromise<[String]>] = []
    }

    private let names = Mutex<[String: Name]>([:])
    private let lookup: Lookup

    init(lookup: @escaping Lookup) {
        self.lookup = lookup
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
        let found = loop.makePromise(of: [String].self)
        let (known, isDue) = names.withLock { names in
            if names.count >= limits.hostNamesMax { names = names.filter(\.value.isRunning) }
            var name = names[host] ?? Name()
            let isOld = name.lookedUpAt + .milliseconds(limits.lookupAgeMilliseconds) < .now()
            let isDue = !name.isRunning && (isOld || name.addresses.isEmpty)
            if isDue { name.isRunning = true }
            if name.addresses.isEmpty { name.waiting.append(found) }
            names[host] = name
            return (name.addresses, isDue)
        }
        if isDue { start(host) }
        guard known.isEmpty else {
            found.succeed(known)
            return found.futureResult
        }
        let timeout = loop.scheduleTask(in: .milliseconds(limits.lookupMilliseconds)) {}
        // It also ends when the event loop does, which must not be left with a promise.
        timeout.futureResult.whenComplete { _ in
            self.names.withLock { $0[host]?.waiting.removeAll { $0 == found } }
            found.fail(DialError.lookup(host, "no response"))
        }
        found.futureResult.whenComplete { _ in timeout.cancel() }
        return found.futureResult
    }

    private func start(_ host: String) {
        do throws(DiskError) {
            // The thread is detached, and ends with its body.
            _ = try BlockingThread(named: "roost-lookup") {
                do throws(HostLookup.Failure) {
                    self.finish(host, try self.lookup(host), failure: "no address")
                } catch { self.finish(host, [], failure: error.text) }
            }
        } catch { finish(host, [], failure: "\(error)") }
    }

    private func finish(_ host: String, _ addresses: [String], failure: String) {
        let waiting = names.withLock { names in
            var name = names[host] ?? Name()
            let waiting = name.waiting
            if !addresses.isEmpty { name.addresses = addresses }
            (name.lookedUpAt, name.isRunning, name.waiting) = (.now(), false, [])
            names[host] = name
            return waiting
        }
        for promise in waiting {
            promise.completeWith(
                addresses.isEmpty ? .failure(DialError.lookup(host, failure)) : .success(addresses)
            )
        }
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
