internal import Bytes
internal import Synchronization

/// A Bloom filter of the keys that a layer has ever had. Most reads of a large state are for rows
/// that are only in the file; they cost one word of the filter instead of a walk down a tree.
///
/// Bits are set before their row is published and never cleared, so relaxed accesses suffice.
@safe
struct KeyFilter {
    private let words: UnsafeMutablePointer<Atomic<UInt64>>
    private let wordCount: UInt64

    init(zeroed memory: UnsafeMutableRawBufferPointer) {
        guard let start = memory.baseAddress else { preconditionFailure("a filter without memory") }
        let count = memory.count / MemoryLayout<Atomic<UInt64>>.stride
        unsafe words = start.bindMemory(to: Atomic<UInt64>.self, capacity: count)
        wordCount = UInt64(count)
    }

    static func hash(_ key: RawSpan, in table: Table) -> UInt64 {
        XXH64.hash(key, seed: UInt64(table.handle))
    }

    /// Only the layer's one writer calls this.
    func insert(_ hash: UInt64) {
        let word = unsafe words + place(of: hash)
        let bits = unsafe word.pointee.load(ordering: .relaxed)
        guard ~bits & Self.bits(of: hash) != 0 else { return }
        unsafe word.pointee.store(bits | Self.bits(of: hash), ordering: .relaxed)
    }

    func mayContain(_ hash: UInt64) -> Bool {
        unsafe ~words[place(of: hash)].load(ordering: .relaxed) & Self.bits(of: hash) == 0
    }

    private func place(of hash: UInt64) -> Int { Int(hash.multipliedFullWidth(by: wordCount).high) }

    private static func bits(of hash: UInt64) -> UInt64 {
        1 &<< hash | 1 &<< (hash >> 6) | 1 &<< (hash >> 12)
    }
}
