import HTTP
import NIOCore

/// How the events of a stream travel: the head of their response, and the frame of each piece.
struct StreamFraming {
    /// HTTP/1.0 has no chunks, and HTTP/2 has frames. Without chunks some libraries of HTTP/1.1
    /// would wait until their buffer is full.
    let isChunked: Bool

    /// The connection ends with the stream.
    func response(index: UInt64, isVersion10: Bool) -> Response {
        var head = ResponseHead(content: .eventStream)
        head.metadata = ResponseMetadata(index: index)
        head.metadata?.tellsLeader = false
        // The second keeps nginx from holding events back.
        head.fields = [
            HeaderField("Cache-Control", "no-store"), HeaderField("X-Accel-Buffering", "no"),
        ]
        head.framing = isChunked ? .chunked : .unstated
        head.connection = .close
        head.isVersion10 = isVersion10
        return Response(head: head, followingBytes: 0)
    }

    /// - Parameter piece: not empty.
    func framed(_ piece: ByteBuffer, isLast: Bool) -> ByteBuffer {
        guard isChunked else { return piece }
        var chunk = ByteBufferAllocator().buffer(capacity: piece.readableBytes + 24)
        chunk.writeString(String(piece.readableBytes, radix: 16))
        chunk.writeStaticString("\r\n")
        chunk.writeImmutableBuffer(piece)
        chunk.writeString(isLast ? "\r\n0\r\n\r\n" : "\r\n")
        return chunk
    }
}
