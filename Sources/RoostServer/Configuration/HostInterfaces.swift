import Bytes
import ConsulConfiguration
import DNSProtocol
import Disk
import NIOCore

extension HostInterface {
    /// The addresses of this host.
    static func all() -> [HostInterface] {
        guard let devices = try? System.enumerateDevices() else { return [] }
        let defaults = defaultNames
        return devices.compactMap { device in
            guard let text = device.address?.ipAddress, let address = Address(ByteString(text))
            else { return nil }
            return HostInterface(
                name: device.name,
                address: address,
                text: text,
                isDefault: defaults.contains(device.name)
            )
        }
    }

    /// The interfaces of default routes, from the kernel's table.
    private static var defaultNames: Set<String> {
        guard let table = try? FileSystem.contents("/proc/net/route") else { return [] }
        let rows = String(decoding: table, as: UTF8.self).split(separator: "\n").map {
            $0.split(whereSeparator: \.isWhitespace)
        }
        return Set(rows.filter { $0.count > 1 && $0[1] == "00000000" }.map { String($0[0]) })
    }

    /// The address by which other nodes reach a node that listens on all, as Consul chooses it: the
    /// only private IPv4 address, or the only public IPv6 address.
    static func advertised(
        listeningOn bind: String,
        among interfaces: [HostInterface]
    ) throws(ConfigurationError) -> String {
        let isIPv4 = bind != "::"
        let others = interfaces.filter { $0.name != "lo" }
        let usable = (others.isEmpty ? interfaces : others).filter {
            $0.isIPv4 == isIPv4 && $0.isPrivate == isIPv4
        }
        let kind = isIPv4 ? "private IPv4" : "public IPv6"
        guard let first = usable.first else {
            throw .file(path: "bind_addr", reason: "no \(kind) address found; set advertise_addr")
        }
        guard usable.count == 1 else {
            let found = usable.map(\.text).joined(separator: ", ")
            let reason = "multiple \(kind) addresses found (\(found)); set advertise_addr"
            throw .file(path: "bind_addr", reason: reason)
        }
        return first.text
    }
}
