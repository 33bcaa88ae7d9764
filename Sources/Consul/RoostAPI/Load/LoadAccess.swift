import Bytes
import Clocks
import ConsulACL
import ConsulProtocol
import ConsulServer
import Fairness
import HTTP
import LoadReports
import LogCommands
import Replica
import StateMachine

/// Which names of a `LoadReport` a client may see, in the open view.
struct LoadAccess {
    private let keys: VisibleKeys
    /// The client's access to znodes; nil if ZooKeeper's ports would not serve it.
    private var znodes: ZnodeClient?
    /// When the oldest request of any report was counted, in milliseconds since 1970.
    private let earliestMilliseconds: Int64

    /// - Throws: the response to a client that may not see the load, or this path. The load of a
    ///   guessed path would reveal that the path is in use.
    init(_ given: Request, to path: LoadPath, settings: ZnodeSettings, on loop: ConsulLoop)
        throws(Response)
    {
        var request = given
        request.authorizer = try Self.token(of: given, on: loop)
        keys = VisibleKeys(request, on: loop)
        earliestMilliseconds =
            loop.replica.clock.wall().millisecondsSince1970 - Int64(FairnessLimits.windowSecondsMax)
            * 1_000
        do throws(Response) {
            znodes = try ZnodeClient(request, settings: settings, on: loop)
        } catch {
            if error.head.status != 403 || path.space == .znode { throw error }
        }
        if path.bytes.isEmpty { return }
        var named = [path]
        if path.space == .key, path.bytes.last != LoadPath.slash {
            named.append(LoadPath(.key, path.bytes + [LoadPath.slash]))
        }
        for path in named {
            let shown = try Self.read(on: loop) { view throws(StateError) in
                try visible(path, in: view).path
            }
            guard shown == path else {
                throw .text(
                    403,
                    path.space == .znode
                        ? "Permission denied: ?path= lies below a znode that you may not read"
                        : "Permission denied: you may not read ?path="
                )
            }
        }
    }

    var showsUsers: Bool { znodes != nil }
    var showsTokens: Bool { keys.rights.allows(AccessRight(.acl, .read)) }

    func json(of report: LoadReport, for query: LoadQuery, on loop: ConsulLoop) throws(Response)
        -> [UInt8]
    {
        try Self.read(on: loop) { view throws(StateError) in
            var report = report
            try report.restrict(for: query) { path throws(StateError) in try visible(path, in: view)
            }
            var descriptions: [String: [UInt8]] = [:]
            for accessor in report.clients.map(\.accessor) where !accessor.isEmpty {
                descriptions[accessor] = try view.token(accessor: ByteString(accessor))?.definition
                    .description.bytes
            }
            return report.json(for: query, descriptions: descriptions)
        }
    }

    /// Resolves the request's token, which needs `operator` read by an explicit rule. The returned
    /// rights include the default policy, which does count for keys and services.
    private static func token(of request: Request, on loop: ConsulLoop) throws(Response)
        -> Authorizer?
    {
        guard let secret = request.authorizer?.secret else {
            if loop.settings.tokens.isEnabled { throw .text(500, ConsulLoop.protectionHasRisen) }
            return nil
        }
        let token: Authorizer?
        do throws(StateError) { token = try Authorizer.resolve(secret: secret, on: loop) } catch {
            throw failure(error)
        }
        guard let token else { throw .text(403, ErrorTexts.unknownToken) }
        let right = AccessRight(.operator, .read)
        guard token.rights.allowsByRule(right) else {
            throw .text(403, ErrorTexts.denied(token.accessor, lacks: right))
        }
        return token
    }

    /// The longest prefix of the path that the client may see. A znode's name is visible if the
    /// client may list all its ancestors.
    private func visible(_ path: LoadPath, in view: borrowing StateView) throws(StateError) -> (
        path: LoadPath, showsSize: Bool
    ) {
        let prefixes = (0..<path.depth).map { path.prefix(depth: $0 + 1) }
        switch path.space {
        case .none: return (.unknown, false)
        case .key: return (prefixes.last { keys.contains(ByteString($0.bytes)) } ?? .unknown, true)
        case .service:
            let right = AccessRight(.service, .read, on: ByteString(path.bytes))
            return (keys.rights.allows(right) ? path : .unknown, false)
        case .znode:
            guard let znodes = znodes?.permissions else { return (.unknown, false) }
            if znodes.isManagement { return (path, true) }
            guard try znodes.mayRead([LoadPath.slash], in: view) else { return (.unknown, false) }
            for prefix in prefixes where try !znodes.mayRead(prefix.bytes, in: view) {
                let bytes = prefix.bytes
                guard try view.znode(bytes.rawSpan) == nil else { return (prefix, false) }
                return (try firstDeleted(of: prefixes, in: view) ?? path, false)
            }
            return (path, true)
        }
    }

    /// The first znode of a missing path that may have been deleted with a closed access list, and
    /// perhaps created again. Other missing znodes hide nothing, since clients poll for them.
    private func firstDeleted(of prefixes: [LoadPath], in view: borrowing StateView)
        throws(StateError) -> LoadPath?
    {
        // The first list is that of /zookeeper/config.
        guard try view.summary.aclNewest > 1 else { return nil }
        var parent = try view.stat(of: [LoadPath.slash])
        for prefix in prefixes {
            guard let above = parent else { break }
            parent = try view.stat(of: prefix.bytes)
            let isNew = parent.map { $0.ctimeMilliseconds >= earliestMilliseconds } ?? true
            // The version counts creations and deletions of children. The root's begins at -1.
            let changes = Int(above.cversion) + (prefix.depth == 1 ? 2 : 0)
            if isNew, changes > above.childCount { return prefix }
        }
        return nil
    }

    private static func read<Value>(
        on loop: ConsulLoop,
        _ body: (borrowing StateView) throws(StateError) -> Value
    ) throws(Response) -> Value {
        do throws(StateError) { return try loop.replica.read(body) } catch { throw failure(error) }
    }

    private static func failure(_ error: StateError) -> Response {
        .text(500, "failed to read the state: \(error)")
    }
}

extension StateView {
    fileprivate func stat(of path: [UInt8]) throws(StateError) -> Stat? {
        guard let znode = try znode(path.rawSpan) else { return nil }
        return znode.stat
    }
}
