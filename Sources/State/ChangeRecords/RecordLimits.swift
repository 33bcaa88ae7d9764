/// Limits the memory of records: a short entry can delete a tree of any size.
public struct RecordLimits: Equatable, Sendable {
    /// How far an entry's changes may exceed the entry's own length. Beyond that, the record keeps
    /// only the common prefixes of the changed names.
    public var changeBytesMax = 8 << 20
    /// The limit for one entry's previous values. Further ones are left out.
    public var previousBytesMax = 8 << 20
    /// The limit for one batch's records. Previous values are left out from half of this size on,
    /// and no entry's changes are kept beyond it.
    public var batchBytesMax = 128 << 20
    /// The record of a setACL repeats the znode's data up to this size. Longer data is repeated
    /// only for the znode's first `unchangedCopiesMax` setACLs, so that a flood of short requests
    /// cannot fill the history with copies.
    public static let unchangedBytesMax = 4_096
    public static let unchangedCopiesMax: Int32 = 8

    public static let standard = RecordLimits()

    /// An entry's record exceeds this by at most the entry's own length and one value.
    public var recordBytesMax: Int { changeBytesMax + previousBytesMax }
}
