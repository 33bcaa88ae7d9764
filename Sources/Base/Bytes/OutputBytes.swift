/// Writes to reserved memory, such as a socket's buffer or an LMDB page. The caller reserves the
/// exact size once, so that a response of many fields needs one bounds check.
extension OutputRawSpan {
    /// A fixed-width big-endian integer.
    @inlinable
    @inline(__always)
    @_lifetime(self: copy self)
    public mutating func integer<T: FixedWidthInteger & BitwiseCopyable>(_ value: T) {
        precondition(MemoryLayout<T>.size <= freeCapacity, "no room for an integer")
        // `append(_:as:)` requires an aligned address; `storeBytes` does not (SE-0349).
        unsafe withUnsafeMutableBytes { target, filled in
            unsafe target.storeBytes(of: value.bigEndian, toByteOffset: filled, as: T.self)
            filled += MemoryLayout<T>.size
        }
    }

    /// An unsigned LEB128 varint.
    @inlinable
    @inline(__always)
    @_lifetime(self: copy self)
    public mutating func varint(_ value: UInt64) {
        var rest = value
        while rest >= 0x80 {
            append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        append(UInt8(truncatingIfNeeded: rest))
    }

    @inlinable
    @inline(__always)
    @_lifetime(self: copy self)
    public mutating func signedVarint(_ value: Int64) { varint(value.zigZag) }

    /// Bytes, preceded by their varint length.
    @inlinable
    @inline(__always)
    @_lifetime(self: copy self)
    public mutating func varBytes(_ source: RawSpan) {
        varint(UInt64(source.byteCount))
        copy(source)
    }

    @inlinable
    @inline(__always)
    @_lifetime(self: copy self)
    public mutating func copy(_ source: RawSpan) {
        precondition(source.byteCount <= freeCapacity, "\(source.byteCount) > \(freeCapacity)")
        unsafe withUnsafeMutableBytes { target, filled in
            unsafe source.withUnsafeBytes { bytes in
                guard let from = bytes.baseAddress, let to = target.baseAddress else { return }
                unsafe (to + filled).copyMemory(from: from, byteCount: bytes.count)
                filled += bytes.count
            }
        }
    }
}

extension Int64 {
    /// Small for values near zero of either sign.
    @inlinable
    var zigZag: UInt64 { UInt64(bitPattern: (self << 1) ^ (self >> 63)) }
}
