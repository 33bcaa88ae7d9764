import Bytes
import HTTP
import NIOCore

/// Splits what a server of 0.6.0 or earlier, or a proxy, sends by HTTP/1 into head and body, whose
/// bytes stay as they are.
struct ResponseReader {
    private let headBytesMax: Int
    private var parser: ResponseParser
    private var framing: ResponseFraming?
    private var body = BodyReader(.length(0))

    init(isOfHead: Bool, headBytesMax: Int) {
        parser = ResponseParser(from: .api, isOfHead: isOfHead)
        self.headBytesMax = headBytesMax
    }

    /// Whether the end of the connection completes the response.
    var endsWithConnection: Bool { framing != nil && body.endsWithConnection }

    /// Nil: more must arrive.
    mutating func next(_ buffer: inout ByteBuffer) throws(AgentError) -> ResponsePart? {
        if let framing {
            if let piece = try body.readPiece(from: &buffer) { return .body(piece) }
            return body.isEnded ? .end(isKeptAlive: framing.isKeptAlive) : nil
        }
        while let head = try parseHead(in: buffer) {
            guard let bytes = buffer.readSlice(length: head.byteCount) else { break }
            // An interim response: the real one follows.
            if head.status < 200 { continue }
            let framing = ResponseFraming(
                status: head.status,
                body: head.body,
                isKeptAlive: head.isKeptAlive
            )
            self.framing = framing
            body.begin(head.body)
            return .head(HeadFields(bytes.readableBytesSpan.copiedBytes()), framing, bytes)
        }
        return nil
    }

    private mutating func parseHead(in buffer: ByteBuffer) throws(AgentError) -> ReceivedHead? {
        let malformed = AgentError.malformed("malformed HTTP response")
        do throws(ResponseError) {
            if let head = try parser.parse(buffer.readableBytesSpan) { return head }
        } catch { throw malformed }
        guard buffer.readableBytes <= headBytesMax else { throw malformed }
        return nil
    }
}
