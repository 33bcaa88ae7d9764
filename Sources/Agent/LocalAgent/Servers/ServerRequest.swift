import Bytes
import NIOCore

/// A request as it is sent to a server.
struct ServerRequest {
    /// Of a blocking query.
    struct Wait: Equatable {
        /// What the request's own parameters say.
        var milliseconds: Int64
        /// When its client expects a response; monotonic.
        var deadline: Int64
    }

    /// In the form of HTTP/1, with its empty last line, and without the cluster's tag.
    var head: ByteBuffer
    /// The body, or its beginning.
    var body = ByteBuffer()
    /// `body` without the framing of chunks; nil: it has none.
    var content: ByteBuffer?
    /// Whether executing it twice does no harm.
    var isRepeatable: Bool
    /// Whether `body` is all of it.
    var isWhole = true
    /// HEAD, whose response has no body.
    var isOfHead = false
    /// Whether it must not wait behind other requests.
    var isUrgent = false
    /// How long each server has to begin its response; nil: for ever, as blocking queries need.
    var timeoutMilliseconds: Int64?
    /// How often all servers are asked while some say nothing in time. The timeout doubles.
    var rounds = 1
    var wait: Wait?
    /// The only server to ask; nil: any.
    var server: HostPort?
    /// Servers that are not asked.
    var avoided: [HostPort] = []
    /// Whether servers may lack its route, or its changes. If one does, each other one is asked.
    var needsRoute = false
    /// Whether its receiver can go on at another server after the response has begun.
    var isResumable = false
    /// Whether it or its response has peer keys, and so needs an encrypted connection.
    var hasKeys = false

    /// Whether it may take the connections that are kept free of those that can wait for minutes.
    var mayUseReserve: Bool { isUrgent || timeoutMilliseconds != nil }

    /// A blocking query that is sent late, or again, waits only for the rest of its time.
    func head(at now: Int64) -> ByteBuffer {
        guard let wait, wait.deadline - now < wait.milliseconds - wait.milliseconds / 64 else {
            return head
        }
        return Self.adding("wait=\(max(1, wait.deadline - now))ms", to: head)
    }

    /// The request in one buffer, with one more header before the others.
    func bytes(adding headerLine: [UInt8], at now: Int64) -> ByteBuffer {
        let head = head(at: now)
        let capacity = head.readableBytes + headerLine.count + body.readableBytes
        var bytes = ByteBufferAllocator().buffer(capacity: capacity)
        let lines = head.readableBytesSpan
        let fieldsStart = (lines.firstOffset(of: UInt8(ascii: "\n")) ?? -1) + 1
        bytes.writeBytes(lines.extracting(0..<fieldsStart))
        bytes.writeBytes(headerLine)
        bytes.writeBytes(lines.extracting(fieldsStart..<lines.byteCount))
        bytes.writeImmutableBuffer(body)
        return bytes
    }

    /// A head with more parameters. They precede the others, since the first of a name counts.
    static func adding(_ parameters: String, to head: ByteBuffer) -> ByteBuffer {
        var bytes = head.readableBytesSpan.copiedBytes()
        let line = bytes.prefix { $0 != UInt8(ascii: "\n") }
        if let mark = line.firstIndex(of: UInt8(ascii: "?")) {
            bytes.insert(contentsOf: "\(parameters)&".utf8, at: mark + 1)
        } else if let end = line.lastIndex(of: UInt8(ascii: " ")) {
            bytes.insert(contentsOf: "?\(parameters)".utf8, at: end)
        }
        return ByteBuffer(bytes: bytes)
    }
}

/// Decides when a request goes to another server. A request that may have been executed is repeated
/// only if that does no harm.
struct RepeatRule {
    let isRepeatable: Bool
    let isWhole: Bool

    /// After a connection that ended without a response.
    var allowsAfterLoss: Bool { isRepeatable && isWhole }

    /// After a server has said that it executed nothing. What was sent of a long body is gone.
    var allowsAfterRefusal: Bool { isWhole }

    /// After a response that another server may not give: 429 says that nothing was executed, and a
    /// server that lost the others, or its state, answers reads with 500.
    func allows(afterStatus status: Int) -> Bool {
        status == 429 ? allowsAfterRefusal : status >= 500 && allowsAfterLoss
    }
}
