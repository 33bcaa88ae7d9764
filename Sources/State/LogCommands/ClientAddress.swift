internal import Bytes
public import IPAddresses

/// Where a request came from; it is also the client's `ip` identity in ACLs.
///
/// ```
/// | length 1: 0, 4 or 16 | address | port 2, unless the length is 0 |
/// ```
public struct ClientAddress: Equatable, Sendable {
    /// The IP address, or nil if it is unknown, as on a Unix socket.
    public let ip: IPAddress?
    public let port: UInt16

    @inlinable
    public static var none: ClientAddress { ClientAddress(ip: nil, port: 0) }
    static let encodedBytesMax = 19

    public static func ipv4(_ address: UInt32, port: UInt16) -> ClientAddress {
        ClientAddress(ip: .v4(address), port: port)
    }

    /// An IPv4-mapped address (::ffff:a.b.c.d) becomes the IPv4 address.
    public static func ipv6(high: UInt64, low: UInt64, port: UInt16) -> ClientAddress {
        ClientAddress(ip: IPAddress.v6(high: high, low: low).unmapped, port: port)
    }

    /// - Parameter text: as inet_ntop writes it; nil or an invalid address gives `none`.
    public init(text: String?, port: Int?) {
        ip = text.flatMap { IPAddress(ByteString($0), syntax: .lenient) }
        self.port = ip == nil ? 0 : UInt16(clamping: port ?? 0)
    }

    @inlinable
    init(ip: IPAddress?, port: UInt16) {
        self.ip = ip
        self.port = port
    }

    /// ADDRESS:PORT as in URLs: "127.0.0.1:2181", "[::1]:2181"; "" for none.
    public var endpoint: String {
        guard let ip else { return "" }
        return ip.isIPv4 ? "\(ip.text):\(port)" : "[\(ip.text)]:\(port)"
    }

    /// The address alone: "127.0.0.1", or eight groups for IPv6 as Java prints them.
    public var host: String { ip?.expandedText ?? "" }

    @inline(__always)
    @_lifetime(output: copy output)
    func encode(into output: inout FieldWriter) {
        guard let ip else { return output.integer(UInt8(0)) }
        output.integer(UInt8(ip.bitWidth / 8))
        ip.encode(into: &output)
        output.integer(port)
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        let offset = reader.offset
        let length: UInt8 = try reader.integer()
        switch length {
        case 0: ip = nil
        case 4: ip = .v4(try reader.integer())
        case 16: ip = .v6(high: try reader.integer(), low: try reader.integer())
        default: throw .badTag(offset: offset, tag: UInt64(length))
        }
        port = length == 0 ? 0 : try reader.integer()
    }
}
