public import Bytes
import GoFormats

/// Headers that describe the state that a read was served from.
public struct ResponseMetadata: Equatable, Sendable {
    /// nil for a read-only transaction.
    public var index: UInt64?
    /// Whether the two headers about the leader are sent; events only have an index.
    public var tellsLeader = true
    public var knowsLeader: Bool
    public var lastContactMilliseconds: UInt64
    /// Sent for catalog, health and prepared queries, not for KV and sessions.
    public var effectiveConsistency: Consistency?

    public init(
        index: UInt64?,
        knowsLeader: Bool = true,
        lastContactMilliseconds: UInt64 = 0,
        effectiveConsistency: Consistency? = nil
    ) {
        self.index = index
        self.knowsLeader = knowsLeader
        self.lastContactMilliseconds = lastContactMilliseconds
        self.effectiveConsistency = effectiveConsistency
    }
}

/// What clients without rights of their own may do (`acl.default_policy`).
public enum DefaultPolicy: Sendable {
    case allow
    case deny

    fileprivate var header: String {
        switch self {
        case .allow: "X-Consul-Default-Acl-Policy: allow\r\n"
        case .deny: "X-Consul-Default-Acl-Policy: deny\r\n"
        }
    }
}

/// The head of a response, in the order of Go's server: the handler's headers sorted by name, then
/// Date, Content-Length, a guessed Content-Type, Connection.
public struct ResponseHead: Equatable, Sendable {
    public enum Content: Equatable, Sendable {
        /// No Content-Type.
        case none
        case json
        /// text/plain as guessed by Go, sent after Content-Length.
        case guessedText
        /// text/plain as set by a handler.
        case text
        /// A KV value with `?raw`.
        case raw
        case html
        /// Prometheus' text format.
        case prometheus
        /// A snapshot.
        case archive
        /// Server-sent events.
        case eventStream
    }

    /// How the head says where the body ends.
    public enum Framing: Sendable {
        case length
        case chunked
        /// Not at all: there is no body (304), or it ends with the connection or the stream.
        case unstated
    }

    public enum Connection: Sendable {
        /// HTTP/1.1, where keep-alive is the default.
        case keep
        /// HTTP/1.0 with `Connection: keep-alive`.
        case keepSaid
        case close
    }

    /// A rare header; no response has two of them.
    public enum Extra: Equatable, Sendable {
        case none
        case allow(String)
        case location(String)
        case contentHash(String)
        case reason(String)
        /// This server's `ClusterTag` and datacenter.
        case cluster(tag: String, datacenter: String)
    }

    public var status = 200
    public var content = Content.none
    /// Whether `Vary` is sent; 404s and 301s of the router lack it.
    public var varies = true
    public var metadata: ResponseMetadata?
    public var extra = Extra.none
    /// Further headers, which follow the sorted ones.
    public var fields: [HeaderField] = []
    public var framing = Framing.length
    public var isCacheMiss = false
    /// Whether rows were left out that the client's token may not read.
    public var isFiltered = false
    public var isGzip = false
    public var connection = Connection.keep
    /// HTTP/1.0 clients get a response of their version.
    public var isVersion10 = false

    public init(status: Int = 200, content: Content = .none) {
        self.status = status
        self.content = content
    }

    /// Whether a response of this status can have a body.
    @inlinable
    public static func hasBody(status: Int) -> Bool {
        status >= 200 && status != 204 && status != 304
    }

    /// X-Consul-Contenthash, for requests with `?hash=`.
    public var contentHash: String? {
        if case .contentHash(let hash) = extra { hash } else { nil }
    }

    /// - Parameters:
    ///   - headers: sent beside the response's own.
    ///   - defaultPolicy: what `acl.default_policy` says; nil: the header is left out.
    public func write(
        to out: inout ByteWriter,
        bodyBytes: Int,
        date: [UInt8],
        headers: ResponseHeaders = .none,
        defaultPolicy: DefaultPolicy? = nil
    ) {
        if status == 200 && !isVersion10 {
            out.append("HTTP/1.1 200 OK\r\n")
        } else {
            out.append(isVersion10 ? "HTTP/1.0 " : "HTTP/1.1 ")
            Decimal.append(UInt64(status), to: &out)
            out.append(" ")
            out.append(Self.phrase(status))
            out.append("\r\n")
        }
        writeSorted(&out, bodyBytes, defaultPolicy)
        for field in fields { Self.line(&out, "\(field.name): ", field.value) }
        if !headers.isEmpty { out.append(headers.lines(isRaw: content == .raw)) }
        out.append("Date: ")
        out.append(date)
        if framing == .chunked { out.append("\r\nTransfer-Encoding: chunked") }
        if framing == .length, content != .raw {
            out.append("\r\nContent-Length: ")
            Decimal.append(UInt64(bodyBytes), to: &out)
        }
        if content == .guessedText {
            out.append("\r\nContent-Type: text/plain; charset=utf-8")
        }
        switch connection {
        case .keep: out.append("\r\n\r\n")
        case .keepSaid: out.append("\r\nConnection: keep-alive\r\n\r\n")
        case .close: out.append(isVersion10 ? "\r\n\r\n" : "\r\nConnection: close\r\n\r\n")
        }
    }

    private func writeSorted(
        _ out: inout ByteWriter,
        _ bodyBytes: Int,
        _ defaultPolicy: DefaultPolicy?
    ) {
        if case .allow(let methods) = extra { Self.line(&out, "Allow: ", methods) }
        if isGzip { out.append("Content-Encoding: gzip\r\n") }
        if content == .raw {
            out.append("Content-Length: ")
            Decimal.append(UInt64(bodyBytes), to: &out)
            out.append("\r\nContent-Security-Policy: sandbox\r\n")
        }
        switch content {
        case .json: out.append("Content-Type: application/json\r\n")
        case .text, .raw: out.append("Content-Type: text/plain\r\n")
        case .html: out.append("Content-Type: text/html; charset=utf-8\r\n")
        case .archive: out.append("Content-Type: application/x-gzip\r\n")
        case .eventStream: out.append("Content-Type: text/event-stream\r\n")
        case .prometheus:
            out.append("Content-Type: text/plain; version=0.0.4; charset=utf-8\r\n")
        case .none, .guessedText: break
        }
        if case .location(let place) = extra { Self.line(&out, "Location: ", place) }
        if varies { out.append("Vary: Accept-Encoding\r\n") }
        if isCacheMiss { out.append("X-Cache: MISS\r\n") }
        if let contentHash { Self.line(&out, "X-Consul-Contenthash: ", contentHash) }
        // The router's own responses have neither.
        if varies, let defaultPolicy { out.append(defaultPolicy.header) }
        if let metadata { Self.write(metadata, &out) }
        if case .reason(let reason) = extra { Self.line(&out, "X-Consul-Reason: ", reason) }
        if isFiltered { out.append("X-Consul-Results-Filtered-By-Acls: true\r\n") }
        if content == .raw { out.append("X-Content-Type-Options: nosniff\r\n") }
        if case .cluster(let tag, let datacenter) = extra {
            Self.line(&out, "\(ClusterTag.header): ", tag)
            Self.line(&out, "\(ClusterTag.datacenterHeader): ", datacenter)
        }
    }

    private static func write(_ metadata: ResponseMetadata, _ out: inout ByteWriter) {
        if let consistency = metadata.effectiveConsistency {
            line(&out, "X-Consul-Effective-Consistency: ", consistency.name)
        }
        if let index = metadata.index {
            out.append("X-Consul-Index: ")
            Decimal.append(max(1, index), to: &out)
            out.append("\r\n")
        }
        guard metadata.tellsLeader else { return }
        out.append("X-Consul-Knownleader: ")
        out.append(metadata.knowsLeader ? "true" : "false")
        out.append("\r\nX-Consul-Lastcontact: ")
        Decimal.append(metadata.lastContactMilliseconds, to: &out)
        // A read-only transaction has no index and names no backend.
        out.append(
            metadata.index == nil ? "\r\n" : "\r\nX-Consul-Query-Backend: blocking-query\r\n"
        )
    }

    /// One header. Line ends and NULs in the value would begin another one, so they become spaces.
    private static func line(_ out: inout ByteWriter, _ name: String, _ value: String) {
        out.append(name)
        for byte in value.utf8 {
            out.bytes.append(byte == 10 || byte == 13 || byte == 0 ? 0x20 : byte)
        }
        out.append("\r\n")
    }

    private static func phrase(_ status: Int) -> String {
        switch status {
        case 100: "Continue"
        case 200: "OK"
        case 201: "Created"
        case 204: "No Content"
        case 301: "Moved Permanently"
        case 302: "Found"
        case 304: "Not Modified"
        case 307: "Temporary Redirect"
        case 400: "Bad Request"
        case 401: "Unauthorized"
        case 403: "Forbidden"
        case 404: "Not Found"
        case 405: "Method Not Allowed"
        case 408: "Request Timeout"
        case 409: "Conflict"
        case 410: "Gone"
        case 412: "Precondition Failed"
        case 413: "Request Entity Too Large"
        case 417: "Expectation Failed"
        case 421: "Misdirected Request"
        case 429: "Too Many Requests"
        case 431: "Request Header Fields Too Large"
        case 500: "Internal Server Error"
        case 501: "Not Implemented"
        case 503: "Service Unavailable"
        default: "Status"
        }
    }
}
