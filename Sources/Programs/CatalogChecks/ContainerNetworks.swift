package import LogCommands
import NIOCore
import Platform

/// Networks that only this machine has, as those of its containers.
///
/// Their addresses are the same on every machine, so a program that comes from one is taken for a
/// program of this machine (see `AgentPlacement`).
package struct ContainerNetworks: Sendable {
    struct Interface: Sendable {
        var address: ClientAddress
        var mask: ClientAddress
        /// Whether it joins virtual interfaces.
        var isBridge: Bool
    }

    private let networks: [Interface]

    /// - Parameters:
    ///   - advertised: where other machines reach this server. A host name says nothing of the
    ///     networks.
    ///   - isInContainer: whether this process is in a container. The interfaces are that one's,
    ///     unless one of them has the advertised address.
    init(_ interfaces: [Interface], advertised: String, isInContainer: Bool) {
        let own = ClientAddress(text: advertised, port: nil)
        let isHidden = isInContainer && !interfaces.contains { $0.address == own }
        networks = interfaces.filter { interface in
            own != .none && !interface.contains(own) && (interface.isBridge || isHidden)
        }
    }

    /// The machine's networks as they are now.
    package static func current(advertised: String) -> ContainerNetworks {
        let devices = (try? System.enumerateDevices()) ?? []
        let interfaces = devices.compactMap { device -> Interface? in
            guard let address = device.address?.ipAddress, let mask = device.netmask?.ipAddress
            else { return nil }
            return Interface(
                address: ClientAddress(text: address, port: nil),
                mask: ClientAddress(text: mask, port: nil),
                isBridge: FileSystem.exists("/sys/class/net/\(device.name)/bridge")
            )
        }
        // Docker's mark, and Podman's.
        let marks = ["/.dockerenv", "/run/.containerenv"]
        return ContainerNetworks(
            interfaces,
            advertised: advertised,
            isInContainer: marks.contains { FileSystem.exists($0) }
        )
    }

    package func contains(_ client: ClientAddress) -> Bool {
        networks.contains { $0.contains(client) }
    }
}

extension ContainerNetworks.Interface {
    fileprivate func contains(_ client: ClientAddress) -> Bool {
        client.family == address.family && client.family == mask.family
            && client.high & mask.high == address.high & mask.high
            && client.low & mask.low == address.low & mask.low
    }
}
