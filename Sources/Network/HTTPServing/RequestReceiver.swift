package import Fairness
package import HTTP
package import NIOCore

/// Handles the requests of one connection, one at a time.
package protocol RequestReceiver: AnyObject {
    /// What the receiver takes next. Call `HTTP1Connection.resume` when it has changed outside
    /// `receive`.
    var demand: Demand { get }

    /// - Returns: false if the connection must be closed without a response.
    func open(_ socket: HTTP1Connection, on channel: any Channel) -> Bool
    func receive(_ part: RequestPart)
    /// The share to charge for the request whose head was just received; nil for that of the
    /// socket's address. It is asked for only while the event loop is saturated.
    func shareOfRequest() -> ShareID?
    /// Tells the receiver how many steps of the event loop its last parts took.
    func charge(steps: Int)
    /// Called when no more parts follow for now. Output is buffered until `HTTP1Connection.flush`.
    func partsPaused()
    func writabilityChanged(to isWritable: Bool)
    /// The client has gone. The receiver must release its socket.
    func release()
}

extension RequestReceiver {
    package func shareOfRequest() -> ShareID? { nil }
    package func charge(steps: Int) {}
    package func writabilityChanged(to isWritable: Bool) {}
}

/// What a receiver takes next.
package enum Demand: Equatable {
    case request
    /// The rest of a body, of which the receiver keeps at most `bytesMax`.
    case body(bytesMax: Int)
    /// A body of any length that the receiver passes on. Each piece restarts the timeout.
    case pieces
    /// The receiver is preparing a response.
    case nothing
    /// The receiver waits for a change, or streams a response. A half-close by the client ends the
    /// connection at once under TLS or if the response has begun, and otherwise after some seconds.
    case nothingForLong
}

/// A part of a request.
package enum RequestPart {
    case head(RequestHead)
    case body(ByteBuffer)
    case end
    /// The bytes after the previous part are not a valid request. This is always the last part.
    case malformed(MalformedRequest)
}

/// The error in a request's head or body.
package enum MalformedRequest {
    case head(RequestHeadError)
    case body(ChunkError)
}
