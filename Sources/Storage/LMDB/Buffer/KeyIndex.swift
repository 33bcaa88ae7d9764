internal import Bytes
internal import CLMDB
internal import Synchronization

/// Answers most lookups in a layer by one word, instead of a walk down a tree that misses the
/// processor's cache at each row. The key's hash chooses the word:
///
///     | Bloom filter of all keys that ever had this word 16 | address of the last row put 48 |
///
/// All versions of the layer share the index, so the row may be too new for a reader, or of another
/// key. Then the tree decides. Only the layer's one writer changes the index, before it publishes
/// its commit.
@safe
struct KeyIndex {
    /// What a word says of a key.
    enum Answer {
        case absent
        /// The newest version of this key or of another; nil if that row was taken out again.
        case maybe(BufferedRow?)
    }

    private static let addressMask: UInt64 = 1 << 48 - 1
    private let words: UnsafeMutablePointer<Atomic<UInt64>>
    private let wordCount: UInt32

    init(zeroed memory: UnsafeMutableRawBufferPointer) {
        guard let start = memory.baseAddress else { preconditionFailure("an index without memory") }
        let count = memory.count / MemoryLayout<Atomic<UInt64>>.stride
        unsafe words = start.bindMemory(to: Atomic<UInt64>.self, capacity: count)
        wordCount = UInt32(count)
    }

    static func hash(_ key: RawSpan, in table: Table) -> UInt64 {
        XXH64.hash(key, seed: UInt64(table.handle))
    }

    @inline(__always)
    subscript(hash: UInt64) -> Answer {
        let word = unsafe words[place(of: hash)].load(ordering: .acquiring)
        guard ~word & Self.bits(of: hash) == 0 else { return .absent }
        let start = unsafe UnsafeMutableRawPointer(bitPattern: UInt(word & Self.addressMask))
        return .maybe(unsafe start.map { unsafe BufferedRow(at: $0) })
    }

    /// Starts to load the hash's word into the processor's cache, and does not wait for it.
    @inline(__always)
    func prefetch(_ hash: UInt64) { unsafe roost_prefetch(words + place(of: hash)) }

    /// - Parameter row: nil if the key's row was taken out.
    func set(_ row: BufferedRow?, for hash: UInt64) {
        let word = unsafe words + place(of: hash)
        let filter = unsafe word.pointee.load(ordering: .relaxed) & ~Self.addressMask
        let address = UInt64(UInt(bitPattern: unsafe row?.start))
        // Linux hands out addresses above 48 bits only to a process that asks for them.
        let kept = address <= Self.addressMask ? address : 0
        unsafe word.pointee.store(filter | Self.bits(of: hash) | kept, ordering: .releasing)
    }

    private func place(of hash: UInt64) -> Int { Int(((hash >> 32) &* UInt64(wordCount)) >> 32) }

    private static func bits(of hash: UInt64) -> UInt64 {
        1 &<< (48 + hash & 15) | 1 &<< (48 + (hash >> 4) & 15)
    }
}
