import Bytes

/// The paths of a connection's requests that are in the log, oldest first, for reports of slow
/// ones. Keeping their commands instead would make the leader copy each one to stamp it.
struct PathQueue {
    private var writer = ByteWriter()
    /// The range of the path that was removed last. The queued paths follow it.
    private var removed = 0..<0

    /// Longer paths are not queued, so that a connection at rest keeps little memory.
    static let pathBytesMax = 512

    /// The path that was removed last. It is available until the next `append`.
    var lastRemoved: String { String(decoding: writer.bytes[removed], as: UTF8.self) }

    mutating func append(_ path: RawSpan) {
        if removed.upperBound > writer.count / 2 {
            writer.bytes.removeFirst(removed.upperBound)
            removed = 0..<0
        }
        writer.append(path)
    }

    mutating func removeFirst(byteCount: Int) {
        removed = removed.upperBound..<(removed.upperBound + byteCount)
        guard removed.upperBound == writer.count, writer.bytes.capacity > 4 * Self.pathBytesMax
        else { return }
        writer.bytes = writer.bytes.rawSpan.extracting(removed).copiedBytes()
        removed = 0..<byteCount
    }
}
