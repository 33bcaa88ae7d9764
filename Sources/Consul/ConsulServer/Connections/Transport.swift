import HTTP
import Multiplexing
import NIOCore

/// What carries the responses of a `ConsulConnection`. Both kinds take them in the form of HTTP/1,
/// so that one encoder serves all clients, and the bytes of a `SharedResponse` too.
enum Transport {
    case socket(HTTP1Handler)
    case stream(HTTP2Stream)
    /// The client has gone.
    case closed

    var isOpen: Bool { if case .closed = self { false } else { true } }
    var isStream: Bool { if case .stream = self { true } else { false } }

    func send(_ response: Response, on loop: ConsulLoop, headers: ResponseHeaders) {
        switch self {
        case .socket(let socket): socket.writer.encode(response, on: loop, headers: headers)
        case .stream(let stream):
            var bytes = ByteBuffer()
            ResponseEncoder.encode(response, on: loop, headers: headers, into: &bytes)
            stream.send(bytes, isComplete: response.followingBytes == nil)
        case .closed: break
        }
    }

    /// - Parameter isComplete: false for a response of 100.
    func send(encoded bytes: ByteBuffer, isComplete: Bool = true) {
        switch self {
        case .socket(let socket): socket.writer.append(bytes)
        case .stream(let stream): stream.send(bytes, isComplete: isComplete)
        case .closed: break
        }
    }

    /// Sends a part of a body whose head was sent. The promise succeeds when the socket has it.
    func send(piece: ByteBuffer, promise: EventLoopPromise<Void>) {
        switch self {
        case .socket(let socket): socket.write(piece: piece, promise: promise)
        case .stream(let stream): stream.send(piece: piece, isLast: false, promise: promise)
        case .closed: promise.fail(ChannelError.ioOnClosedChannel)
        }
    }

    /// Does not wait for the end of a burst of requests; a stream never does.
    func flush() {
        if case .socket(let socket) = self { socket.write() }
    }

    /// See `Channel.limitUnsentBytes`.
    func limitUnsentBytes(to byteCount: Int) {
        switch self {
        case .socket(let socket): socket.channel?.limitUnsentBytes(to: byteCount)
        case .stream(let stream): stream.channel?.limitUnsentBytes(to: byteCount)
        case .closed: break
        }
    }

    /// Ends without a response, or within one.
    func abort() {
        switch self {
        case .socket(let socket): socket.abort()
        case .stream(let stream): stream.cancel()
        case .closed: break
        }
    }

    /// For how long the client has taken nothing of what was sent.
    func stalledMilliseconds(now: Int64) -> Int64 {
        switch self {
        case .socket(let socket): socket.stalledMilliseconds(now: now)
        case .stream(let stream): stream.stalledMilliseconds(now: now)
        case .closed: 0
        }
    }
}
