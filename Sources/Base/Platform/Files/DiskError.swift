/// A failed file call, with its operation and path. Only interrupted calls (EINTR) are retried, and
/// short writes are continued. A failed sync is never retried: the disk's content is unknown then.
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
