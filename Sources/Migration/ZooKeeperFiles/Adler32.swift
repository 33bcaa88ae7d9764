import Bytes

/// The checksum of ZooKeeper's files (RFC 1950).
package struct Adler32 {
    private var low: UInt64 = 1
    private var high: UInt64 = 0

    private static let modulus: UInt64 = 65_521
    /// Bytes after which the sums still fit 64 bits.
    private static let stretchBytes = 1 << 20

    package init() {}

    package var value: UInt64 { high << 16 | low }

    package mutating func add(_ span: RawSpan) {
        var (low, high) = (self.low, self.high)
        var offset = 0
        while offset < span.byteCount {
            let end = min(span.byteCount, offset + Self.stretchBytes)
            while offset < end {
                low &+= UInt64(span[byte: offset])
                high &+= low
                offset += 1
            }
            low %= Self.modulus
            high %= Self.modulus
        }
        (self.low, self.high) = (low, high)
    }
}
