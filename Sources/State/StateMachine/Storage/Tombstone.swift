internal import Bytes

/// The index of a deleted key or prefix, which raises the index of the lists that had it. As in
/// Consul, such a list's index falls back to that of its entries when the tombstone is reaped.
///
/// ```
/// index varint, the whole key
/// ```
/// A second record, by index, serves the reaping; it is stale if the tombstone is newer.
struct Tombstone: Equatable {
    static let keyTag = UInt8(ascii: "k")
    static let indexTag = UInt8(ascii: "i")

    var index: UInt64
    var key: [UInt8]

    init(index: UInt64, key: [UInt8]) {
        self.index = index
        self.key = key
    }

    init(decoding span: RawSpan) throws(StateError) {
        do throws(BytesError) {
            var reader = SpanReader(span)
            index = try reader.varint()
            let key = reader.rest()
            self.key = key.copiedBytes()
        } catch {
            throw .damaged(table: "tombstones", detail: "\(error)")
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.varint(index)
        writer.append(key)
    }

    /// The index in the key of a tombstone's second record.
    static func index(ofRow key: RawSpan) -> UInt64 { key.byteCount >= 9 ? key[word: 1] : .max }

    static func storedKey(_ key: RawSpan) -> KeyBuffer {
        var buffer = KeyBuffer()
        buffer.append(keyTag)
        NameKey.append(key, to: &buffer)
        return buffer
    }
}

/// The time until which a key cannot be locked after its session was invalidated.
///
/// ```
/// end milliseconds zig-zag varint, the whole key
/// ```
struct LockDelay: Equatable {
    /// Consul's structs.MaxLockDelay.
    static let millisecondsMax: Int64 = 60_000

    var untilMilliseconds: Int64
    var key: [UInt8]

    init(untilMilliseconds: Int64, key: [UInt8]) {
        self.untilMilliseconds = untilMilliseconds
        self.key = key
    }

    init(decoding span: RawSpan) throws(StateError) {
        do throws(BytesError) {
            var reader = SpanReader(span)
            untilMilliseconds = try reader.signedVarint()
            let key = reader.rest()
            self.key = key.copiedBytes()
        } catch {
            throw .damaged(table: "delays", detail: "\(error)")
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.signedVarint(untilMilliseconds)
        writer.append(key)
    }
}
