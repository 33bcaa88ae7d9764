package import HTTP
package import StateMachine

/// An endpoint: one row of a `RouteTable`. Its rate class is in `LimitedOperation`, and whether
/// agents may use it in `AgentAccess`.
///
/// A request is decoded, authorized, and then handled (`TokenGate`). A decoder sees only the
/// request and the settings, and throws the response to an invalid request. Only the handler may
/// act, and it does not run for a client that is denied.
package struct Route: Sendable {
    /// A path that ends in a slash also matches all below it.
    let paths: [String]
    /// nil: any.
    let methods: Methods?
    let flags: Flags
    let body: BodyLimit.Kind
    let metric: Metric?
    private let gatedHandler: Handler

    /// The path that names it in logs and traces.
    var name: String { paths.min() ?? "" }

    package typealias Handler = @Sendable (Request, ConsulLoop) throws(StateError) -> HandlerAction
    package typealias Decoder<Input> = @Sendable (Request, ConsulLoop) throws(Response) -> Input

    package struct Flags: OptionSet, Sendable {
        package let rawValue: UInt16

        package init(rawValue: UInt16) { self.rawValue = rawValue }

        /// Errors in its read options come before those of other parameters.
        package static let readOptions = Flags(rawValue: 1 << 0)
        /// An error, a 403 too, has the index headers.
        package static let indexOnError = Flags(rawValue: 1 << 1)
        /// The 403 of a GET has the index headers.
        package static let indexOnDenial = Flags(rawValue: 1 << 2)
        /// Refuses `?peer=` and `?sg=`, which newer versions of Consul serve.
        package static let refusesPeers = Flags(rawValue: 1 << 3)
        /// Refuses `?filter=`: a list that Consul returns unfiltered.
        package static let refusesFilter = Flags(rawValue: 1 << 4)
        /// A PUT is handled before its body, which goes to a `SnapshotReceiver`.
        package static let takesSnapshot = Flags(rawValue: 1 << 5)
        package static let ignoresNamespace = Flags(rawValue: 1 << 6)
        package static let ignoresDatacenter = Flags(rawValue: 1 << 7)
        /// Works without the replicated state, and so also on a node whose state is corrupt.
        package static let stateless = Flags(rawValue: 1 << 8)
        /// Writes definitions, which have no optional fields at the cluster's first level.
        package static let writesDefinitions = Flags(rawValue: 1 << 9)
        /// Responds 401 while ACLs are disabled. The rest of its path is kept out of logs.
        package static let acl = Flags(rawValue: 1 << 10)
        /// The default policy does not grant its right.
        package static let ignoresDefaultPolicy = Flags(rawValue: 1 << 11)
        /// Every error of its decoder is reported before an unknown token, not only 400 and 413.
        package static let errorsBeforeToken = Flags(rawValue: 1 << 12)

        package static let stateRead: Flags = [.readOptions, .indexOnError]
        package static let catalogRead: Flags = [.stateRead, .refusesPeers]
        /// About this server or its catalog node, whatever the parameters name.
        package static let local: Flags = [.ignoresNamespace, .ignoresDatacenter]
        /// An admin request that Consul lacks.
        package static let admin: Flags = [.stateless, .ignoresDefaultPolicy]
    }

    /// A metric of Consul's that sums up the requests of several endpoints.
    package enum Metric {
        case keyWrites
        case transactions
        case sessionWrites
        case sessionRenewals
        case registrations
        case deregistrations
    }

    /// An endpoint whose requests are validated before rights are checked.
    package init<Input>(
        _ paths: [String],
        methods: Methods?,
        needs need: Need<Input>,
        flags: Flags = [],
        body: BodyLimit.Kind = .other,
        metric: Metric? = nil,
        decode: @escaping Decoder<Input>,
        handler:
            @escaping @Sendable (Input, Request, ConsulLoop) throws(StateError) -> HandlerAction
    ) {
        self.paths = paths
        self.methods = methods
        self.flags = flags
        self.body = body
        self.metric = metric
        gatedHandler = { (request: Request, loop: ConsulLoop) throws(StateError) -> HandlerAction in
            try TokenGate.serve(request, on: loop, needs: need, decode: decode, handler: handler)
        }
    }

    /// An endpoint with nothing to validate before rights are checked.
    package init(
        _ paths: [String],
        methods: Methods?,
        needs need: Need<Void>,
        flags: Flags = [],
        metric: Metric? = nil,
        handler: @escaping Handler
    ) {
        self.init(
            paths,
            methods: methods,
            needs: need,
            flags: flags,
            metric: metric,
            decode: { (_: Request, _: ConsulLoop) throws(Response) in () },
            handler: { (_: Void, request: Request, loop: ConsulLoop) throws(StateError) in
                try handler(request, loop)
            }
        )
    }

    /// The same for a handler that always responds at once.
    package init(
        _ paths: [String],
        methods: Methods?,
        needs need: Need<Void>,
        flags: Flags = [],
        respond: @escaping @Sendable (Request, ConsulLoop) throws(StateError) -> Response
    ) {
        let handler: Handler = { (request: Request, loop: ConsulLoop) throws(StateError) in
            HandlerAction.respond(try respond(request, loop))
        }
        self.init(paths, methods: methods, needs: need, flags: flags, handler: handler)
    }

    /// A GET that is a query of the state, and may block.
    package init(
        _ paths: [String],
        needs need: Need<QueryRequest>,
        flags: Flags,
        query: @escaping Decoder<QueryRequest>
    ) {
        self.init(
            paths,
            methods: .get,
            needs: need,
            flags: flags,
            decode: query,
            handler: { (query: QueryRequest, request: Request, _: ConsulLoop) throws(StateError) in
                query.action(for: request)
            }
        )
    }

    /// Decodes, authorizes and handles a request.
    package func serve(_ request: Request, on loop: ConsulLoop) throws(StateError) -> HandlerAction
    {
        try gatedHandler(request, loop)
    }
}
