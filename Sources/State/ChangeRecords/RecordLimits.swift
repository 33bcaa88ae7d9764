/// Limits the memory of records: a short entry can delete a tree of any size.
public struct RecordLimits: Equatable, Sendable {
    /// An entry's changes, beyond the entry's own length. With more it is not kept.
    public var changeBytesMax = 8 << 20
    /// An entry's previous values. Those that follow are left out.
    public var previousBytesMax = 8 << 20
    /// A batch's records. From half of it on previous values are left out; beyond it entries are
    /// not kept.
    public var batchBytesMax = 128 << 20
    /// The record of a new access list repeats data up to this size, and longer data only for a
    /// znode's first lists. So a flood copies each written byte of that at most so many times.
    public static let unchangedBytesMax = 4_096
    public static let unchangedCopiesMax: Int32 = 8

    public static let standard = RecordLimits()

    /// An entry's record exceeds this by at most the entry's own length and one value.
    public var recordBytesMax: Int { changeBytesMax + previousBytesMax }
}
