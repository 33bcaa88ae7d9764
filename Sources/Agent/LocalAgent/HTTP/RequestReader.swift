import Bytes
import HTTP
import NIOCore

/// A client's request, both parsed and as it came.
struct ClientRequest {
    var head: RequestHead
    /// With the empty last line.
    var headBytes: ByteBuffer
    /// As it was sent.
    var body = ByteBuffer()
    /// Without the framing of chunks.
    var content = ByteBuffer()
    /// False for a long one, whose rest follows.
    var isWhole = false

    /// Whether executing it twice does no harm.
    var isRead: Bool { head.method == "GET" || head.method == "HEAD" || head.method == "OPTIONS" }

    /// It does no harm twice either, and a lock is lost if it comes late.
    var isRenewal: Bool {
        head.method == "PUT" && isWhole && head.target.rawSpan.hasPrefix(Self.renewalPath.rawSpan)
    }

    private static let renewalPath = Array("/v1/session/renew/".utf8)
}

/// Splits what a client sends into requests. A short body is gathered; a long one is handed on in
/// pieces.
struct RequestReader {
    enum Event {
        /// Nothing complete yet.
        case none
        /// The client waits for permission to send the body.
        case expectsContinue
        case request(ClientRequest)
    }

    private let limits: AgentLimits
    private var search = HeadSearch()
    private var request: ClientRequest?
    private var body: BodyReader

    init(_ limits: AgentLimits) {
        self.limits = limits
        body = BodyReader(.length(0))
    }

    /// Whether a request has begun and is not complete.
    var isReceiving: Bool { request != nil }

    /// - Throws: what Go's server answers itself, or `AgentError` for malformed chunks.
    mutating func next(_ buffer: inout ByteBuffer) throws -> Event {
        if request == nil {
            guard let begun = try begin(&buffer) else { return .none }
            request = begun
            if !begun.head.expect.isEmpty {
                guard begun.head.expect.lowercased() == "100-continue" else {
                    throw RequestHeadError(status: "417 Expectation Failed")
                }
                if !body.isEnded, !begun.head.isVersion10 { return .expectsContinue }
            }
        }
        // Taken out, since a second reference would copy the gathered body with each piece.
        guard var gathered = request.take() else { return .none }
        while let piece = try body.readPiece(from: &buffer) {
            Self.append(piece.bytes, to: &gathered.body)
            if piece.isContent { Self.append(piece.bytes, to: &gathered.content) }
            if gathered.body.readableBytes > limits.heldRequestBytesMax { break }
        }
        gathered.isWhole = body.isEnded
        if body.isEnded || gathered.body.readableBytes > limits.heldRequestBytesMax {
            return .request(gathered)
        }
        request = gathered
        return .none
    }

    /// Does not copy the only piece.
    private static func append(_ bytes: ByteBuffer, to gathered: inout ByteBuffer) {
        if gathered.readableBytes == 0 {
            gathered = bytes
        } else {
            gathered.writeImmutableBuffer(bytes)
        }
    }

    /// The next piece of a long body; nil: more must arrive, or `hasEnded`.
    mutating func nextPiece(_ buffer: inout ByteBuffer) throws(AgentError) -> BodyPiece? {
        try body.readPiece(from: &buffer)
    }

    var hasEnded: Bool { body.isEnded }

    private mutating func begin(_ buffer: inout ByteBuffer) throws(RequestHeadError)
        -> ClientRequest?
    {
        Self.skipEmptyLines(&buffer)
        guard let length = search.length(in: buffer) else {
            if buffer.readableBytes > HTTPLimits.headBytesMax { throw Self.tooLong }
            // A client that speaks TLS sends no more before it gets a response.
            if let end = buffer.readableBytesSpan.firstOffset(of: UInt8(ascii: "\n")) {
                try RequestHead.check(
                    requestLine: buffer.readableBytesSpan.extracting(0..<(end + 1))
                )
            }
            return nil
        }
        if length > HTTPLimits.headBytesMax { throw Self.tooLong }
        let head = try RequestHead(buffer.readableBytesSpan.extracting(0..<length))
        guard let bytes = buffer.readSlice(length: length) else { return nil }
        body.begin(head.bodyFraming)
        return ClientRequest(head: head, headBytes: bytes)
    }

    private static let tooLong = RequestHeadError(status: "431 Request Header Fields Too Large")

    /// Some clients end a body with an empty line that Content-Length does not include.
    private static func skipEmptyLines(_ buffer: inout ByteBuffer) {
        while let byte: UInt8 = buffer.getInteger(at: buffer.readerIndex), byte == 13 || byte == 10
        {
            buffer.moveReaderIndex(forwardBy: 1)
        }
    }
}
