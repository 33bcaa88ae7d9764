import Bytes
import HTTP
import NIOCore

/// What a response's head says about the rest of it.
struct ResponseFraming: Equatable {
    var status: Int
    var body: BodyReader.Framing
    /// Whether the connection takes another request.
    var isKeptAlive: Bool

    init(status: Int, body: BodyReader.Framing) {
        self.status = status
        self.body = body
        isKeptAlive = true
    }

    static func hasBody(status: Int) -> Bool { status >= 200 && status != 204 && status != 304 }

    /// - Parameter isOfHead: the request was HEAD, so that no body follows.
    init(_ head: HeadFields, isOfHead: Bool) throws(AgentError) {
        let words = head.bytes[head.firstLine].split(separator: UInt8(ascii: " "), maxSplits: 2)
        let version = words.first.map { String(decoding: $0, as: UTF8.self) } ?? ""
        let code = words.dropFirst().first.map { String(decoding: $0.prefix(3), as: UTF8.self) }
        guard version.hasPrefix("HTTP/1."), let code, let status = Int(code) else {
            throw .malformed("malformed HTTP response")
        }
        self.status = status
        let connection = head.value("connection")?.lowercased() ?? ""
        isKeptAlive = version == "HTTP/1.1" ? connection != "close" : connection == "keep-alive"
        if isOfHead || !Self.hasBody(status: status) {
            body = .length(0)
        } else if head.value("transfer-encoding")?.lowercased() == "chunked" {
            body = .chunked
        } else if let text = head.value("content-length") {
            guard let length = Int(text), length >= 0 else {
                throw .malformed("malformed HTTP response")
            }
            body = .length(length)
        } else {
            body = .untilClose
            isKeptAlive = false
        }
    }
}

/// Splits what a server sends into head and body, whose bytes stay as they are.
struct ResponseReader {
    enum Part {
        case head(HeadFields, ResponseFraming, ByteBuffer)
        case body(BodyPiece)
        /// The response is complete.
        case end(isKeptAlive: Bool)
    }

    private let isOfHead: Bool
    private let headBytesMax: Int
    private var search = HeadSearch()
    private var framing: ResponseFraming?
    private var body = BodyReader(.length(0))

    init(isOfHead: Bool, headBytesMax: Int) {
        self.isOfHead = isOfHead
        self.headBytesMax = headBytesMax
    }

    /// Whether the end of the connection completes the response.
    var endsWithConnection: Bool { framing != nil && body.endsWithConnection }

    /// Nil: more must arrive.
    mutating func next(_ buffer: inout ByteBuffer) throws(AgentError) -> Part? {
        if let framing {
            if let piece = try body.readPiece(from: &buffer) { return .body(piece) }
            return body.isEnded ? .end(isKeptAlive: framing.isKeptAlive) : nil
        }
        guard let length = search.length(in: buffer) else {
            if buffer.readableBytes > headBytesMax { throw .malformed("malformed HTTP response") }
            return nil
        }
        guard let head = buffer.readSlice(length: length) else { return nil }
        let fields = HeadFields(head.getBytes(at: head.readerIndex, length: length) ?? [])
        let framing = try ResponseFraming(fields, isOfHead: isOfHead)
        // An interim response: the real one follows.
        if framing.status < 200 { return try next(&buffer) }
        self.framing = framing
        body.begin(framing.body)
        return .head(fields, framing, head)
    }
}
