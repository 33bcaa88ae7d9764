import HTTP
import NIOCore

/// A part of a server's response, in the form of HTTP/1 whatever the connection speaks.
enum ResponsePart {
    case head(HeadFields, ResponseFraming, ByteBuffer)
    case body(BodyPiece)
    /// The response is complete.
    case end(isKeptAlive: Bool)
}

/// What a response's head says about the rest of it.
struct ResponseFraming: Equatable {
    var status: Int
    var body: BodyReader.Framing
    /// Whether the connection takes another request.
    var isKeptAlive = true
}
