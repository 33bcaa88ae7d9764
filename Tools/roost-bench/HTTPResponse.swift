import HTTP
import NIOCore

/// A minimal parser of HTTP/1.1 responses, sufficient for Consul's API.
struct HTTPResponse {
    var status = 0
    var index: UInt64 = 0
    var closes = false
    var body = ByteBuffer()

    enum Scan {
        case incomplete
        case broken(String)
        case respond(HTTPResponse)
    }

    private static let headBytesMax = 1 << 20
    private var isChunked = false
    private var contentLength = 0

    /// Parses a complete response, or leaves the buffer unchanged.
    static func take(from buffer: inout ByteBuffer) -> Scan {
        guard let headBytes = endOfHead(buffer.readableBytesUInt8Span) else {
            return buffer.readableBytes > headBytesMax
                ? .broken("a head of more than \(headBytesMax) bytes") : .incomplete
        }
        var response = HTTPResponse()
        guard response.readHead(buffer.readableBytesUInt8Span.extracting(0..<headBytes)) else {
            return .broken("not an HTTP answer")
        }
        return response.takeBody(after: headBytes, from: &buffer)
    }

    /// The length of the header with its empty line.
    private static func endOfHead(_ bytes: Span<UInt8>) -> Int? {
        var line = 0
        while let next = endOfLine(bytes, from: line) {
            if next - line == 2, bytes[line] == 0x0d { return next }
            line = next
        }
        return nil
    }

    private mutating func readHead(_ head: Span<UInt8>) -> Bool {
        guard head.count > 12, Self.starts(head, at: 0, with: "http/1.") else { return false }
        status = Int(Self.number(head, at: 9))
        var line = 0
        while let end = Self.endOfLine(head, from: line) {
            line = end
            readHeader(head, at: line)
        }
        return status >= 100
    }

    private mutating func readHeader(_ head: Span<UInt8>, at line: Int) {
        guard line < head.count else { return }
        switch head[line] | 0x20 {
        case 0x63 where Self.starts(head, at: line, with: "content-length:"):
            contentLength = Int(clamping: Self.number(head, at: line + 15))
        case 0x63 where Self.starts(head, at: line, with: "connection: close"): closes = true
        case 0x74 where Self.starts(head, at: line, with: "transfer-encoding: chunked"):
            isChunked = true
        case 0x78 where Self.starts(head, at: line, with: "x-consul-index:"):
            index = Self.number(head, at: line + 15)
        default: break
        }
    }

    private func takeBody(after headBytes: Int, from buffer: inout ByteBuffer) -> Scan {
        var response = self
        var reader = BodyReader(isChunked ? .chunked : .length(contentLength))
        var rest = buffer
        rest.moveReaderIndex(forwardBy: headBytes)
        do throws(ChunkError) {
            while let piece = try reader.next(rest.readableBytesSpan) {
                guard let bytes = rest.readSlice(length: piece.byteCount), piece.isContent else {
                    continue
                }
                // The only piece is not copied.
                if response.body.readableBytes == 0 {
                    response.body = bytes
                } else {
                    response.body.writeImmutableBuffer(bytes)
                }
            }
        } catch { return .broken(error.text) }
        guard reader.isEnded else { return .incomplete }
        buffer = rest
        return .respond(response)
    }

    /// The index after the next line feed.
    private static func endOfLine(_ bytes: Span<UInt8>, from start: Int) -> Int? {
        var index = start
        while index < bytes.count {
            if bytes[index] == 0x0a { return index + 1 }
            index += 1
        }
        return nil
    }

    /// Compares without case; `text` is lower-case.
    private static func starts(
        _ bytes: Span<UInt8>,
        at offset: Int,
        with text: StaticString
    ) -> Bool {
        let wanted = text.description.utf8
        guard bytes.count >= offset + wanted.count else { return false }
        var index = offset
        for byte in wanted {
            let seen = bytes[index]
            let lower = seen >= 0x41 && seen <= 0x5a ? seen | 0x20 : seen
            if lower != byte { return false }
            index += 1
        }
        return true
    }

    private static func number(_ bytes: Span<UInt8>, at offset: Int) -> UInt64 {
        var index = offset
        while index < bytes.count, bytes[index] == 0x20 { index += 1 }
        var value: UInt64 = 0
        while index < bytes.count, bytes[index] >= 0x30, bytes[index] <= 0x39 {
            value = value &* 10 &+ UInt64(bytes[index] - 0x30)
            index += 1
        }
        return value
    }
}
