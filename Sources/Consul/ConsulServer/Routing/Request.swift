package import AdminProtocol
package import Bytes
package import ConsulProtocol
package import HTTP
package import LogCommands
package import NIOCore
package import Replica
import StateMachine
import TextFormats

/// A complete request.
package struct Request {
    package enum Method: Equatable {
        case get
        case put
        case delete
        case post
        case options
        case head
        case other

        func isOne(of methods: Methods) -> Bool {
            switch self {
            case .get: methods.contains(.get)
            case .put: methods.contains(.put)
            case .delete: methods.contains(.delete)
            case .post: methods.contains(.post)
            case .options, .head, .other: false
            }
        }
    }

    package var endpoint: Endpoint
    package var method: Method
    /// The path after the endpoint's prefix: a key, a name, an identifier.
    var suffix: [UInt8]
    package var parameters: QueryParameters
    let head: RequestHead
    package var body: ByteBuffer?
    package var client = ClientAddress.none
    /// Set only if the body is larger than `ConsulLimits.bodyOnLoopBytesMax`, and so is decoded on
    /// another thread.
    var longBody: LongBody?
    /// How the client authenticated at the peer port; nil at other ports.
    var peerProof: PortRules.Proof?
    /// See `PortRules.takesForAgent`.
    var isFromAdmittedAgent = false
    /// Evaluates `PortRules.Client.isKeptFromZnodes` under the current settings. It is set only for
    /// the endpoints that `PortRules` guards.
    var isKeptFromZnodes: (@Sendable () -> Bool)?
    /// See `PortRules.Client.dependsOnLists`.
    var dependsOnLists = false
    package var certificate: ClientCertificate?
    /// The token's rights, set by `TokenGate`; nil if ACLs are off or the endpoint needs no right.
    package var authorizer: Authorizer?
    /// Whether ACLs were off when the request arrived.
    var skipsACLs = false
    /// Whether the wait of `HandlerAction.wait` is over.
    var hasWaited = false
    /// How often it was handled again; see `ResponseKind.agentChange`.
    var repeatCount: UInt8 = 0
    /// The machine whose service or check it found first. When it is handled again, it must not
    /// find another machine's with the same ID.
    var owner: ByteString?
    /// The step that runs in place of the route's handler, once the rights are checked again.
    var next: ((Request, ConsulLoop) throws(StateError) -> HandlerAction)?

    var cacheControl: String { head.cacheControl }
    /// Whether the request has a `ClusterTag`, as those of agents have.
    var namesCluster: Bool { head.clusterTag != nil }
    /// The client that an agent names in a header; see `origin`.
    var namedClient: [UInt8]? { head.namedClient }
    var accept: AcceptedFormats { head.accept }
    package var znodeAuth: [String] { head.fields("x-roost-znode-auth") }
    package var lastEventID: String { head.field("last-event-id") ?? "" }
    /// It is used only to sort by distance.
    var forwardedFor: String { head.field("x-forwarded-for") ?? "" }

    var suffixName: ByteString { ByteString(suffix) }

    /// The rest of the path, which must not be empty.
    /// - Parameter what: its name in the error.
    func requiredSuffix(_ what: String) throws(Response) -> ByteString {
        if suffix.isEmpty { throw Response.text(400, "Missing \(what)") }
        return suffixName
    }

    /// Returns an action that waits until the state meets `consistency`, or nil if no wait is
    /// needed. The handler runs again after the wait, so call this before any side effect.
    package func wait(for consistency: Consistency, on loop: ConsulLoop) -> HandlerAction? {
        guard !hasWaited, loop.needsBarrier(for: consistency) else { return nil }
        return .wait(self, consistency)
    }

    package var commandHeader: CommandHeader {
        let token = authorizer?.accessor.flatMap { UUIDValue($0.bytes) }
        let who = relayedClient ?? client
        if skipsACLs, authorizer == nil { return .skippingACLs(client: who) }
        return CommandHeader(client: who, token: token, permit: authorizer?.permit)
    }

    /// The header for commands with definitions, whose form depends on the cluster's level.
    func definitionHeader(_ loop: ConsulLoop) -> CommandHeader {
        var header = commandHeader
        header.level = loop.level
        return header
    }
}

extension Response {
    /// Copies the query metadata (index, leader contact) from the headers into the JSON body.
    mutating func repeatMetadata() {
        guard let metadata = head.metadata, body.last == UInt8(ascii: "}") else { return }
        var json = JSONWriter(reserving: body.count + 160)
        json.out.append(Array(body.dropLast()))
        json.members(of: metadata)
        json.endObject()
        body = json.bytes
    }

    static func badRequest(_ reason: String) -> Response { .text(400, "Bad request: \(reason)") }

    package static let yes = Response.json(Array("true".utf8))
    static let no = Response.json(Array("false".utf8))
}

/// What a handler decided, for the connection to perform.
package enum HandlerAction {
    case respond(Response)
    /// Propose these commands in order, and respond with the last one's outcome.
    case propose([[UInt8]], ResponseKind)
    case ask(StateQuery, ReadOptions)
    /// Respond with the cluster's overview.
    case overview
    /// Wait until the state is this fresh, then run `Request.next`, or else the route's handler.
    indirect case wait(Request, Consistency)
    /// Perform the wait or the proposal. If the replica refuses it, run the step set by
    /// `Request.then` instead of responding with the error.
    indirect case attempt(HandlerAction, otherwise: (Refusal) -> Request)
    /// Verify on another thread, catch up with the leader, then run the step set by `Request.then`.
    indirect case verify(Verification, (VerificationResult) -> Request)
    /// Decode its `LongBody` on another thread, then handle the request again.
    indirect case decode(Request)
    /// Send the request to the leader.
    case operate(AdminRequest, form: AdminResponseForm = .plain)
    /// Run a keyring command on the peer keys, or hold an agent's poll for the next such command.
    indirect case keyring(KeyringCall)
    /// Respond with the node's metrics.
    case collect(MetricsFormat)
    /// Read the configuration again, then respond.
    case reload
    /// Write the `PendingChanges` to their file, then respond.
    case savePending
    /// Set one of this server's tokens, then respond.
    case setToken(kind: String, secret: ByteString)
    /// Respond with a copy of the state. With `isStale`, this node's own state is copied as it is.
    case export(isStale: Bool)
    /// Receive a snapshot, and restore it.
    indirect case restore(RestoreOrder)
    /// Respond with events, until the stream ends.
    case stream(any StreamSource)
    /// The function starts work that responds after some turns of the loop.
    case respondLater((DeferredResponse) -> Void)
}

/// How the outcome of a command becomes a response.
package enum ResponseKind {
    /// Respond with `true` or `false`.
    case keyWrite
    /// Respond with 200 and "true".
    case catalogWrite
    /// Respond with 200 and no body.
    case agentWrite
    /// Like `agentWrite`, but handle this request in place of responding if the last command is
    /// outdated (`ServiceMove.isOutdated`). That command must fail if an earlier one was outdated.
    indirect case agentChange(again: Request)
    /// Respond with `{"ID": ...}`.
    case sessionCreate(id: ByteString)
    case transaction(operations: [TransactionOperation], places: [Int], RestoreDelay?)
    /// Respond with the token, and repeat its secret as "ID".
    case bootstrapToken
    /// Send no response yet, but pass the outcome of the one command to the step of `Request.then`.
    case step((Outcome) -> Request)
    /// The function builds the response from the outcome of a znode's write.
    case znode(@Sendable (ZnodeOutcome) -> Response)
    /// The function builds the response from the outcome and the index of its entry.
    case entry(@Sendable (Outcome, _ index: UInt64) -> Response)
    /// The function builds the response, given whether a conditional write of an object succeeded.
    case object(@Sendable (_ isDone: Bool) -> Response)
}
