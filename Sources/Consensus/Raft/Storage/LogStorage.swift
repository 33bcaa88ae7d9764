/// Read access to the stored log. Implemented by RaftStore and by the simulator.
///
/// The caller writes the log from `LogWrite`s. The core reads no entry above the last one reported
/// by `persisted(_:)`: an implementation must show every reported write, and may show later ones
/// early. Reads may happen while a write is in progress. The core reads here only entries that it
/// no longer has in memory.
package protocol LogStorage: AnyObject {
    /// The first stored index: 1 if the log was never compacted; the snapshot's index + 1 if the
    /// log is empty after a snapshot was installed.
    func firstIndex() throws(LogStorageError) -> LogIndex

    /// The last stored index; `firstIndex` - 1 if the log is empty.
    func lastIndex() throws(LogStorageError) -> LogIndex

    /// The term of the entry at `index`. `firstIndex` - 1 is valid too: the term of the last
    /// compacted entry is kept, and index 0 has term 0.
    /// - Throws: `compacted` below that, `unavailable` above the last index.
    func term(at index: LogIndex) throws(LogStorageError) -> Term

    /// The entries `from ..< to` in order, as many as weigh at most `bytesMax` (by
    /// `Entry.weightBytes`) but at least one.
    /// - Throws: `compacted` or `unavailable` if any index of the range is not stored.
    func entries(
        from: LogIndex,
        to: LogIndex,
        bytesMax: Int
    ) throws(LogStorageError) -> [Entry]

    /// The newest durable, verified snapshot; nil if there is none. It covers at least all
    /// compacted entries.
    func snapshot() throws(LogStorageError) -> SnapshotDescriptor?
}
