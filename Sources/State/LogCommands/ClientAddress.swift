internal import Bytes

/// Where a request came from; it is also the client's `ip` identity in ACLs.
public struct ClientAddress: Equatable, Sendable {
    public enum Family: UInt8, Sendable {
        case none = 0
        case ipv4 = 4
        case ipv6 = 16
    }

    public let family: Family
    /// The address as a number; IPv4 addresses are in `low`.
    public let high: UInt64
    public let low: UInt64
    public let port: UInt16

    public static let none = ClientAddress(family: .none, high: 0, low: 0, port: 0)

    public static func ipv4(_ address: UInt32, port: UInt16) -> ClientAddress {
        ClientAddress(family: .ipv4, high: 0, low: UInt64(address), port: port)
    }

    /// An IPv4-mapped address (::ffff:a.b.c.d) becomes the IPv4 address.
    public static func ipv6(high: UInt64, low: UInt64, port: UInt16) -> ClientAddress {
        if high == 0 && low >> 32 == 0xffff {
            return .ipv4(UInt32(truncatingIfNeeded: low), port: port)
        }
        return ClientAddress(family: .ipv6, high: high, low: low, port: port)
    }

    /// - Parameter text: as inet_ntop writes it; nil or an invalid address gives `none`.
    public init(text: String?, port: Int?) {
        let port = UInt16(clamping: port ?? 0)
        let address = text?.prefix { $0 != "%" } ?? ""
        if address.contains(":") {
            guard let (high, low) = AddressText.halves(address) else {
                self = .none
                return
            }
            self = .ipv6(high: high, low: low, port: port)
        } else if let number = AddressText.dotted(address) {
            self = .ipv4(number, port: port)
        } else {
            self = .none
        }
    }

    /// ADDRESS:PORT as in URLs: "127.0.0.1:2181", "[::1]:2181"; "" for none.
    public var endpoint: String {
        switch family {
        case .none: ""
        case .ipv4: "\(host):\(port)"
        case .ipv6: "[\(AddressText.shortened(high: high, low: low))]:\(port)"
        }
    }

    /// The address alone: "127.0.0.1", or eight groups for IPv6 as Java prints them.
    public var host: String {
        switch family {
        case .none: ""
        case .ipv4: Self.dotted(UInt32(truncatingIfNeeded: low))
        case .ipv6: Self.groups(high) + ":" + Self.groups(low)
        }
    }

    private static func dotted(_ address: UInt32) -> String {
        "\(address >> 24).\(address >> 16 & 255).\(address >> 8 & 255).\(address & 255)"
    }

    private static func groups(_ half: UInt64) -> String {
        [48, 32, 16, 0].map { String(half >> $0 & 0xffff, radix: 16) }.joined(separator: ":")
    }

    func encode(into writer: inout ByteWriter) {
        writer.integer(family.rawValue)
        switch family {
        case .none: return
        case .ipv4: writer.integer(UInt32(truncatingIfNeeded: low))
        case .ipv6:
            writer.integer(high)
            writer.integer(low)
        }
        writer.integer(port)
    }

    private init(family: Family, high: UInt64, low: UInt64, port: UInt16) {
        self.family = family
        self.high = high
        self.low = low
        self.port = port
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        let offset = reader.offset
        let size: UInt8 = try reader.integer()
        switch Family(rawValue: size) {
        case nil: throw .badTag(offset: offset, tag: UInt64(size))
        case .some(.none): self = .none
        case .ipv4:
            let address: UInt32 = try reader.integer()
            self = .ipv4(address, port: try reader.integer())
        case .ipv6:
            let high: UInt64 = try reader.integer()
            let low: UInt64 = try reader.integer()
            let port: UInt16 = try reader.integer()
            self.init(family: .ipv6, high: high, low: low, port: port)
        }
    }
}

/// Reads and writes addresses as inet_ntop does.
private enum AddressText {
    static func dotted(_ text: Substring) -> UInt32? {
        let parts = text.split(separator: ".", omittingEmptySubsequences: false)
        let bytes = parts.compactMap { UInt8($0) }
        guard parts.count == 4, bytes.count == 4 else { return nil }
        return bytes.reduce(0) { $0 << 8 | UInt32($1) }
    }

    static func halves(_ text: Substring) -> (high: UInt64, low: UInt64)? {
        let gap = text.firstRange(of: "::")
        guard let front = groups(text[..<(gap?.lowerBound ?? text.endIndex)]),
            let back = groups(text[(gap?.upperBound ?? text.endIndex)...])
        else { return nil }
        let missing = 8 - front.count - back.count
        guard gap == nil ? missing == 0 : missing > 0 else { return nil }
        let groups = front + [UInt64](repeating: 0, count: missing) + back
        return (
            high: groups[..<4].reduce(0) { $0 << 16 | $1 },
            low: groups[4...].reduce(0) { $0 << 16 | $1 }
        )
    }

    /// The last 32 bits may be written as an IPv4 address.
    private static func groups(_ text: Substring) -> [UInt64]? {
        var groups: [UInt64] = []
        for part in text.split(separator: ":") {
            if let number = dotted(part) {
                groups += [UInt64(number >> 16), UInt64(number & 0xffff)]
            } else if let group = UInt16(part, radix: 16) {
                groups.append(UInt64(group))
            } else {
                return nil
            }
        }
        return groups
    }

    /// With "::" in place of the longest run of zeros, the first of equal ones (RFC 5952).
    static func shortened(high: UInt64, low: UInt64) -> String {
        let groups = [high, low].flatMap { half in
            [48, 32, 16, 0].map { String(half >> $0 & 0xffff, radix: 16) }
        }
        var longest = 0..<0
        for start in groups.indices {
            let end = groups[start...].firstIndex { $0 != "0" } ?? groups.endIndex
            if end - start > max(1, longest.count) { longest = start..<end }
        }
        if longest.isEmpty { return groups.joined(separator: ":") }
        return groups[..<longest.lowerBound].joined(separator: ":") + "::"
            + groups[longest.upperBound...].joined(separator: ":")
    }
}
