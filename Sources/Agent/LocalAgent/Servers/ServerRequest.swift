import Bytes
import ConsulProtocol
import HTTP
import HTTPServing
import NIOCore

/// A request as it is sent to a server.
struct ServerRequest {
    /// How long a blocking query may wait.
    struct Wait: Equatable {
        /// What the request's own parameters say.
        var milliseconds: Int64
        /// When its client expects a response; monotonic.
        var deadline: Int64
    }

    /// The request's head, without the cluster's tag.
    var head: ForwardedHead
    /// The body, or its beginning.
    var body = ByteBuffer()
    /// Whether its head names no length.
    var isChunked = false
    /// Whether executing it twice does no harm.
    var isRepeatable: Bool
    /// Whether `body` is all of it.
    var isWhole = true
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
    /// Whether a cache waits for it. When it is sent again it does not block: rights may have
    /// changed meanwhile, which moves no index.
    var refreshesCache = false
    /// Whether it or its response has peer keys, and so needs an encrypted connection.
    var hasKeys: Bool { endpoint.subject == .keyring }
    /// The endpoint, if the request is a client's.
    var endpoint = Endpoint.root

    /// The response to HEAD has no body.
    var isOfHead: Bool { head.method == "HEAD" }

    /// Whether it may take the connections that are kept free of those that can wait for minutes.
    var mayUseReserve: Bool { isUrgent || timeoutMilliseconds != nil }

    /// A blocking query that is sent late, or again, waits only for the rest of its time.
    func head(at now: Int64) -> ForwardedHead {
        guard let wait, wait.deadline - now < wait.milliseconds - wait.milliseconds / 64 else {
            return head
        }
        return head.adding(parameters: "wait=\(max(1, wait.deadline - now))ms")
    }

    /// The request as HTTP/1.
    func bytes(tag: String, at now: Int64) -> ByteBuffer {
        var head = head(at: now)
        head.fields.insert(HeaderField(ClusterTag.header.lowercased(), tag), at: 0)
        var lines = ByteWriter(reserving: 512)
        head.write(to: &lines, isChunked: isChunked)
        var bytes = ByteBuffer(bytes: lines.bytes)
        bytes.writeImmutableBuffer(isChunked ? body.chunk(isLast: isWhole) : body)
        return bytes
    }
}

/// Decides when a request goes to another server. A request that may have been executed is repeated
/// only if that does no harm.
struct RepeatRule {
    let isRepeatable: Bool
    let isWhole: Bool

    /// Whether the request may be repeated after a connection that ended without a response.
    var allowsAfterLoss: Bool { isRepeatable && isWhole }

    /// Whether the request may be repeated after a server has refused it unexecuted. A long body
    /// rules that out, since its sent part is not kept.
    var allowsAfterRefusal: Bool { isWhole }

    /// Whether to try another server after this status. 429 means that nothing was executed, and a
    /// server that has lost its peers or its state answers reads with 500.
    func allows(afterStatus status: Int) -> Bool {
        status == 429 ? allowsAfterRefusal : status >= 500 && allowsAfterLoss
    }
}
