/// Safe, typed wrappers of the POSIX calls that storage needs: positioned reads and writes, syncs,
/// allocation, locks, renames; and threads for blocking work.
///
/// Errors name the operation and the path. Only interrupted calls (EINTR) are retried, and short
/// writes are continued. A failed sync is never retried: the disk's content is unknown then.
///
/// Map: `File` is an open file, `DirectFile` writes past the page cache, `FileSystem` works on
/// paths, `StandardStream` writes to stdout and stderr, `SystemIdentity` has boot and limits,
/// `BlockingThread` runs blocking work, `AutoResetEvent` wakes a thread, `PollingPolicy` says when
/// one polls instead, `SocketSender` sends from any thread, `DiskError` is the error.
public struct DiskError: Error, Hashable, Sendable {
    public enum Operation: String, Hashable, Sendable {
        case open, read, write, sync, size, truncate, allocate, lock, status, list, rename, remove
        case deallocate, makeDirectory, pipe, thread, access
    }

    public var operation: Operation
    public var path: String
    public var code: Int32

    public init(_ operation: Operation, _ path: String, code: Int32) {
        self.operation = operation
        self.path = path
        self.code = code
    }
}
