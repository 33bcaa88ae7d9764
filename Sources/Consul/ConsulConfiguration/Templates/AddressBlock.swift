import Bytes
import DNSProtocol

/// An address with the length of its network's prefix: `10.0.0.5/8`.
struct AddressBlock: Equatable, Sendable {
    let isIPv4: Bool
    private(set) var bits: UInt128
    private(set) var prefixLength: Int

    /// - Parameter prefixLength: nil for a network of this address alone.
    init(_ address: Address, prefixLength: Int?) {
        switch address {
        case .v4(let number):
            isIPv4 = true
            bits = UInt128(number)
        case .v6(let high, let low):
            isIPv4 = false
            bits = UInt128(high) << 64 | UInt128(low)
        }
        let width = isIPv4 ? 32 : 128
        self.prefixLength = min(max(prefixLength ?? width, 0), width)
    }

    /// Parses ADDRESS/LENGTH, or an address alone.
    init?(_ text: String) {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count <= 2, let address = Address(ByteString(String(parts[0]))) else {
            return nil
        }
        self.init(address, prefixLength: nil)
        guard parts.count == 2 else { return }
        guard let length = UInt8(parts[1]), length <= width else { return nil }
        prefixLength = Int(length)
    }

    var width: Int { isIPv4 ? 32 : 128 }

    /// The bits behind the prefix.
    var hostMask: UInt128 { Self.lowest(width - prefixLength) }

    var firstBits: UInt128 { bits & ~hostMask }

    var lastBits: UInt128 { bits | hostMask }

    private static func lowest(_ count: Int) -> UInt128 { (UInt128(1) << count) &- 1 }

    /// Another address of the same family. Bits beyond its width are dropped.
    func with(bits: UInt128) -> AddressBlock {
        var block = self
        block.bits = bits & Self.lowest(width)
        return block
    }

    func with(prefixLength: Int) -> AddressBlock {
        precondition((0...width).contains(prefixLength), "a prefix of \(prefixLength) bits")
        var block = self
        block.prefixLength = prefixLength
        return block
    }

    /// Whether the address is in the other's network, whatever the size of its own.
    func isInside(_ other: AddressBlock) -> Bool {
        isIPv4 == other.isIPv4 && bits & ~other.hostMask == other.firstBits
    }

    func isInside(_ others: [AddressBlock]) -> Bool { others.contains { isInside($0) } }

    // MARK: Text

    /// With the prefix, unless the network has one address.
    var text: String { prefixLength == width ? addressText : "\(addressText)/\(prefixLength)" }

    var familyName: String { isIPv4 ? "IPv4" : "IPv6" }

    var octets: [UInt8] {
        stride(from: width - 8, through: 0, by: -8).map { UInt8(truncatingIfNeeded: bits >> $0) }
    }

    /// For IPv6 with "::" in place of the first of the longest runs of zeros (RFC 5952).
    var addressText: String {
        if isIPv4 { return octets.map { String($0) }.joined(separator: ".") }
        let groups = stride(from: 112, through: 0, by: -16).map { shift in
            String(UInt16(truncatingIfNeeded: bits >> shift), radix: 16)
        }
        let runs = groups.indices.map { $0..<$0 + groups[$0...].prefix { $0 == "0" }.count }
        guard let gap = runs.max(by: { $0.count < $1.count }), gap.count > 1 else {
            return groups.joined(separator: ":")
        }
        return groups[..<gap.lowerBound].joined(separator: ":") + "::"
            + groups[gap.upperBound...].joined(separator: ":")
    }
}
