package import LogCommands

/// A network in CIDR notation, such as 10.0.0.0/8.
package struct AddressRange: Equatable, Sendable {
    private let family: ClientAddress.Family
    /// The bits that its addresses share.
    private let prefix: UInt128
    private let freeBits: Int

    /// Nil if the text is no address with the length of its prefix.
    package init?(_ text: String) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count == 2, let prefixBits = Int(parts[1]) else { return nil }
        let address = ClientAddress(text: String(parts[0]), port: nil)
        let addressBits =
            switch address.family {
            case .none: 0
            case .ipv4: 32
            case .ipv6: 128
            }
        guard addressBits > 0, (0...addressBits).contains(prefixBits) else { return nil }
        family = address.family
        freeBits = addressBits - prefixBits
        prefix = Self.number(address) >> freeBits
    }

    /// The networks of a list with commas; nil if one of them is none.
    package static func list(_ text: String) -> [AddressRange]? {
        let parts = text.split(separator: ",").map { part in String(part.filter { $0 != " " }) }
        let ranges = parts.compactMap { AddressRange($0) }
        return ranges.count == parts.count ? ranges : nil
    }

    package func contains(_ address: ClientAddress) -> Bool {
        address.family == family && Self.number(address) >> freeBits == prefix
    }

    private static func number(_ address: ClientAddress) -> UInt128 {
        UInt128(address.high) << 64 | UInt128(address.low)
    }
}
