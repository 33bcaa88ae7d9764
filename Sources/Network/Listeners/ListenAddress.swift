package import NIOCore
import NIOPosix

/// One address on which a port listens.
package struct ListenAddress: Sendable {
    /// As it was given.
    package let host: String
    package var socketAddress: SocketAddress
    /// `::` takes IPv4 too, unless the port has IPv4 addresses of its own.
    var isIPv6Only = false

    /// Whether it stands for all addresses of its family.
    var isWildcard: Bool { socketAddress.ipAddress == "0.0.0.0" || socketAddress.ipAddress == "::" }

    /// The hosts of a list with commas; at least one.
    package static func hosts(in list: String) -> [String] {
        let hosts = list.split { $0 == "," || $0 == " " }.map { host in
            String(host.first == "[" && host.last == "]" ? host.dropFirst().dropLast() : host)
        }
        return hosts.isEmpty ? [list] : hosts
    }

    /// Leaves out what another address of the list includes, since the kernel would refuse it.
    static func resolve(_ list: String, port: Int) throws(ListenError) -> [ListenAddress] {
        var all: [ListenAddress] = []
        var seen: Set<SocketAddress> = []
        for host in hosts(in: list) {
            guard let address = try? SocketAddress(host: host, port: port) else {
                throw ListenError(host: host, port: port, reason: "no such host")
            }
            guard seen.insert(address).inserted else { continue }
            all.append(ListenAddress(host: host, socketAddress: address))
        }
        let covered = all.filter(\.isWildcard).map(\.socketAddress.protocol)
        let hasIPv4 = all.contains { $0.socketAddress.protocol == .inet }
        return all.filter { $0.isWildcard || !covered.contains($0.socketAddress.protocol) }.map {
            var address = $0
            address.isIPv6Only = hasIPv4 && $0.isWildcard && $0.socketAddress.protocol == .inet6
            return address
        }
    }

    static let ipv6Only = ChannelOptions.Types.SocketOption(level: .ipv6, name: .ipv6_v6only)

    /// - Parameter bootstrap: a new one, since this may change its options.
    func listen(with bootstrap: ServerBootstrap) -> EventLoopFuture<any Channel> {
        (isIPv6Only ? bootstrap.serverChannelOption(Self.ipv6Only, value: 1) : bootstrap)
            .bind(to: socketAddress)
    }
}

extension SocketAddress {
    /// Looks up names only: getaddrinfo refuses or maps a numeric address of a family in which the
    /// host has only a loopback (`AI_ADDRCONFIG`).
    package init(host: String, port: Int) throws {
        // Only the lookup keeps the zone of an IPv6 address.
        let numeric = host.contains("%") ? nil : try? SocketAddress(ipAddress: host, port: port)
        self = try numeric ?? Self.makeAddressResolvingHost(host, port: port)
    }
}
