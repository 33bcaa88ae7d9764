import HTTP
import NIOCore

/// Bytes for the client, gathered until the end of the event loop's turn.
struct ResponseWriter {
    /// nil when empty, so that a connection that waits keeps no buffer.
    private var buffer: ByteBuffer?
    /// As the channel last reported.
    var isWritable = true
    var progress = WriteProgress()

    var isEmpty: Bool { buffer == nil }

    /// Whether a further response may be made: the client reads, and no more than `bytesMax` wait.
    func hasRoom(bytesMax: Int) -> Bool {
        isWritable && (buffer?.readableBytes ?? 0) < bytesMax
    }

    mutating func encode(
        _ response: Response,
        on loop: ConsulLoop,
        headers: ResponseHeaders
    ) {
        var bytes = buffer ?? ByteBufferAllocator().buffer(capacity: 512)
        buffer = nil
        ResponseEncoder.encode(response, on: loop, headers: headers, into: &bytes)
        buffer = bytes
    }

    /// Appends bytes that may be shared with other connections.
    mutating func append(_ bytes: ByteBuffer) {
        guard buffer != nil else { return buffer = bytes }
        buffer?.writeImmutableBuffer(bytes)
    }

    /// The bytes to be handed to the channel; nil: none.
    mutating func take() -> ByteBuffer? { buffer.take() }
}

/// Finds a client that has stopped reading.
struct WriteProgress {
    /// What the channel held at the last call of `stalledMilliseconds` that saw a change, and when.
    private var unsentBytes = 0
    private var unsentSince: Int64 = 0

    /// For how long the client has read nothing of what the channel holds.
    /// - Parameter bytes: how much the channel holds now.
    mutating func stalledMilliseconds(unsentBytes bytes: Int, now: Int64) -> Int64 {
        if bytes == 0 || bytes != unsentBytes { (unsentBytes, unsentSince) = (bytes, now) }
        return now - unsentSince
    }
}
