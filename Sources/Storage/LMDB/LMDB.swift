// Safe, typed wrapper of LMDB (liblmdb 0.9.24 of Debian 12, 0.9.31 of Debian 13): memory-mapped
// B+trees with a consistent view for each reader, read without copying.
//
// Reads return a `RawSpan` into the map (or into a dirty page of a write transaction, or into a
// buffer). It is bound to the borrow of its transaction, so the compiler rejects its use after a
// reset, a write or the end of the transaction.
//
// Keys and values are opaque bytes here. A failed commit or sync is thrown to the caller, who may
// repeat a commit that found the disk full. With `MDB_NOSYNC`, a commit is durable only after the
// caller's sync. All environments are `MDB_NOTLS`: a read transaction belongs to its value, not to
// a thread.
//
// Map: `Environment` opens, syncs and copies; `ReadTransaction` and `WriteTransaction` see one
// view; `Reader` reads through either; `Cursor` iterates over a table; `Statistics` counts
// pages and `FreePages` lists the unused ones; `MapMemory` gives the kernel advice about the map;
// `RowJournal` notes what writes change during a copy; `FailedMetaWrite` keeps an environment
// usable on a full disk; `LibraryVersion` tells whether Roost knows the loaded library,
// and `LibraryTrial` whether an unknown one behaves alike;
// `LMDBError` is the error. `Splits/` changes a file's rows so that no split of a page fails.
// `Seals/` stores a checksum with each row of a state, and verifies it at each read.
// `Buffer/` keeps an environment's commits in memory above its file, behind the same transactions
// and cursors; `Checkpoints/` moves them into the file, and keeps the sums of its rows.
// `RowTally` keeps the sum of the rows of a file without a buffer.
// `HeldView` keeps a view for later, or for several threads. `LockFile` waits for a frozen volume.
// `ChunkPool` keeps a merged layer's memory for the next.
// A buffer that outgrows memory continues in `OverflowFile`s, which `SpillList` lends to lists.
// An `OverflowFailure` of such a file ends the process.

public struct Table: Hashable, Sendable {
    let handle: UInt32
    /// What the table's seals are salted with in a sealed file; 0 if it never has any.
    var salt: UInt32 = 0
}

package struct NamedTable: Hashable, Sendable {
    /// The table's name; nil for the main table.
    package let name: String?
    package let table: Table
}
