import Bytes
import ConsulProtocol
import GoFormats
import HTTP
import JSON
import NIOCore

/// A client's request as a server gets it: the same bytes, except where a Consul agent would speak
/// for itself.
///
/// - A client without a token gets the agent's default.
/// - A session without a node belongs to this one, and `?near=_agent` means it.
/// - A read of a prepared query names this node, which its `Near` may mean.
/// - A session of this node names the node's ID.
/// - `Expect` is dropped, since the agent has answered it.
/// - A client's `X-Roost-Cluster` is dropped: the agent names the cluster, and the client.
/// - What marks a browser is dropped: the agent has admitted it, under names of its own.
struct ForwardedRequest {
    let node: ByteString
    /// The token for clients that send none; "": none.
    let token: ByteString
    /// `AgentLoop.claim`, for a request that `createsOwnSession`.
    var claim: String?
    /// `ClientField.line` of the request's client.
    var clientLine: [UInt8] = []

    func message(of request: ClientRequest) -> (head: ByteBuffer, body: ByteBuffer) {
        let addsToken =
            !token.bytes.isEmpty && request.head.token.isEmpty && !Self.namesToken(request.head)
        let namesAgent = request.head.target.rawSpan.contains(Self.agentWord.rawSpan)
        let session = sessionBody(request)
        let claim = claim ?? (Self.readsQuery(request) ? Self.parameter(naming: node) : nil)
        let dropsFields =
            !request.head.expect.isEmpty || request.head.clusterTag != nil
            || request.head.isOfBrowser
        guard addsToken || namesAgent || session != nil || dropsFields || claim != nil else {
            return (namingClient(in: request.headBytes), request.body)
        }
        let head = HeadFields(Array(request.headBytes.readableBytesView))
        var writer = ByteWriter(reserving: head.bytes.count + 128)
        writer.append(namesAgent ? requestLine(head) : Array(head.bytes[head.firstLine]))
        writer.append(clientLine)
        if addsToken { TokenField.append(token, to: &writer) }
        var dropped = session == nil ? Self.agentFields : Self.agentFields + Self.framingFields
        if request.head.isOfBrowser { dropped += RequestHead.browserNames }
        writer.append(head.lines(without: dropped))
        if let session { writer.append("Content-Length: \(session.count)\r\n") }
        writer.append("\r\n")
        let body = session.map { ByteBuffer(bytes: $0) } ?? request.body
        let bytes = ByteBuffer(bytes: writer.bytes)
        return (claim.map { ServerRequest.adding($0, to: bytes) } ?? bytes, body)
    }

    private func namingClient(in head: ByteBuffer) -> ByteBuffer {
        if clientLine.isEmpty { return head }
        let lines = head.readableBytesSpan
        let fieldsStart = (lines.firstOffset(of: UInt8(ascii: "\n")) ?? -1) + 1
        var named = ByteBufferAllocator().buffer(capacity: lines.byteCount + clientLine.count)
        named.writeBytes(lines.extracting(0..<fieldsStart))
        named.writeBytes(clientLine)
        named.writeBytes(lines.extracting(fieldsStart..<lines.byteCount))
        return named
    }

    func serverRequest(of request: ClientRequest, limits: AgentLimits) -> ServerRequest {
        let message = message(of: request)
        var sent = ServerRequest(
            head: message.head,
            body: message.body,
            isRepeatable: request.isRead || request.isRenewal,
            isWhole: request.isWhole,
            isOfHead: request.head.method == "HEAD"
        )
        if request.head.body == .chunked, sessionBody(request) == nil {
            sent.content = request.content
        }
        if request.isRenewal {
            sent.isUrgent = true
            sent.timeoutMilliseconds = limits.renewalMilliseconds
            sent.rounds = limits.renewalRounds
        }
        sent.hasKeys = Self.isOfKeyring(request.head)
        return sent
    }

    private static func isOfKeyring(_ head: RequestHead) -> Bool {
        if !head.target.rawSpan.contains(keyringPath.rawSpan),
            head.target.rawSpan.firstOffset(of: UInt8(ascii: "%")) == nil
        {
            return false
        }
        guard case .path(let path, _) = RequestTarget.parse(head.target.rawSpan) else {
            return false
        }
        return path.starts(with: keyringPath)
    }

    private static let agentFields = ["expect", ClusterTag.header.lowercased()]
    private static let framingFields = ["content-length", "transfer-encoding"]
    private static let agentWord = Array("near=_agent".utf8)
    private static let tokenWord = Array("token=".utf8)
    private static let keyringPath = Array(KeyringBody.path.utf8)
    private static let sessionPath = Array("/v1/session/create".utf8)
    /// Deeper than any session; the server has its own limit.
    private static let depthMax = 64

    private static let queryPath = Array("/v1/query/".utf8)

    /// Tells a server what `_agent` means in a prepared query.
    static func parameter(naming node: ByteString) -> String {
        "agent-node=\(URLEscape.escapedQuery(node.bytes))"
    }

    private static func readsQuery(_ request: ClientRequest) -> Bool {
        request.head.target.rawSpan.hasPrefix(queryPath.rawSpan) && request.head.method == "GET"
    }

    private static func namesToken(_ head: RequestHead) -> Bool {
        guard head.target.rawSpan.contains(tokenWord.rawSpan) else { return false }
        guard case .path(_, let query) = RequestTarget.parse(head.target.rawSpan) else {
            return false
        }
        return !QueryParameters(query.rawSpan).first("token").isEmpty
    }

    /// The first line with this node in place of `_agent`.
    private func requestLine(_ head: HeadFields) -> [UInt8] {
        let line = String(decoding: head.bytes[head.firstLine], as: UTF8.self)
        var words = line.split(separator: " ", maxSplits: 2).map(String.init)
        guard words.count == 3, let mark = words[1].firstIndex(of: "?") else {
            return Array(line.utf8)
        }
        let parameters = words[1][words[1].index(after: mark)...]
            .split(separator: "&", omittingEmptySubsequences: false)
            .map { $0 == "near=_agent" ? "near=\(URLEscape.escapedQuery(node.bytes))" : $0 }
        words[1] = "\(words[1][...mark])\(parameters.joined(separator: "&"))"
        return Array(words.joined(separator: " ").utf8)
    }

    private static func createsSession(_ request: ClientRequest) -> Bool {
        request.head.method == "PUT" && request.isWhole
            && request.head.target.rawSpan.hasPrefix(sessionPath.rawSpan)
    }

    /// Whether the request creates a session that names this node, or none.
    func createsOwnSession(_ request: ClientRequest) -> Bool {
        guard Self.createsSession(request) else { return false }
        let content = sessionBody(request) ?? Array(request.content.readableBytesView)
        guard let json = try? JSONParser.parse(content.rawSpan, depthMax: Self.depthMax),
            let body = try? SessionBody(json: json)
        else { return false }
        return body.node?.equalsIgnoringCase(node) ?? false
    }

    /// The body with this node, if the request creates a session without one; nil: it stays as it
    /// is, also if it is invalid, which the server says better.
    private func sessionBody(_ request: ClientRequest) -> [UInt8]? {
        guard Self.createsSession(request) else { return nil }
        let content = Array(request.content.readableBytesView)
        var json = JSONWriter()
        json.beginObject()
        json.member("Node", node)
        guard content.contains(where: { $0 > 0x20 }) else {
            json.endObject()
            return json.bytes
        }
        guard let value = try? JSONParser.parse(content.rawSpan, depthMax: Self.depthMax) else {
            return nil
        }
        switch value {
        case .null:
            json.endObject()
            return json.bytes
        case .object(let members):
            let isNamed = members.contains {
                $0.name.lowercased() == "node" && $0.value != .null
            }
            guard !isNamed, let brace = content.firstIndex(of: UInt8(ascii: "{")) else {
                return nil
            }
            return json.bytes + (members.isEmpty ? [] : [UInt8(ascii: ",")])
                + content[(brace + 1)...]
        default: return nil
        }
    }
}
