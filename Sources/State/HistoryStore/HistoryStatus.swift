/// The state of a node's history, for metrics and the overview.
package struct HistoryStatus: Hashable, Sendable {
    /// Since the start.
    package struct Counts: Hashable, Sendable {
        /// Entries whose records could not be written.
        package var lostEntries: UInt64 = 0
        /// Segments that were dropped for their damage.
        package var damaged: UInt64 = 0
        /// Failed calls to the disk.
        package var failures: UInt64 = 0
        package var fetchedBytes: UInt64 = 0
    }

    package var byteCount: Int
    /// The lowest index after which all records are here, and about the time of the next; nil if
    /// there is none.
    package var oldest: UInt64
    package var oldestTime: Int64?
    /// Nothing is written, since the disk is short or fails.
    package var isPaused: Bool
    package var isFetching: Bool
    package var counts: Counts
    /// How long records should be kept; 0 if history is off.
    package var wantedMilliseconds: Int64
    /// The size that it may have now.
    package var bytesMax: Int
    /// If records are missing that have not expired, the time from which on all are here.
    package var cutAt: Int64?
}

/// What an operator should learn of.
package enum HistoryNotice: Hashable, Sendable {
    /// At a start, the end of a file was no whole frame.
    case cut(path: String, byteCount: Int)
    case damaged(path: String, reason: String)
    case failed(String)
    /// At a start, a file could not be read. It stays, and its records count as missing.
    case unreadable(path: String, reason: String)
    /// At a start, the directory could not be read or cleared. No history is kept until the next.
    case unusable(String)
    /// Segments were dropped before their time, since the disk is short.
    case freedSpace(byteCount: Int)
    /// The disk is short even without history, or no longer.
    case paused
    case resumed
}
