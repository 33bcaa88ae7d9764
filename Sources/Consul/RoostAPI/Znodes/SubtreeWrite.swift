import Bytes
import ConsulProtocol
import ConsulServer
import HTTP
import LogCommands
import StateMachine
import TextFormats
import ZooKeeperProtocol

/// PUT /v1/roost/subtree: creates and changes many znodes by one multi. With `?dry-run` it only
/// checks them.
struct SubtreeWrite {
    private let items: [SubtreeItem]
    private let settings: ZnodeSettings
    let isDryRun: Bool

    /// The number of znodes, and the distinct access lists that they get.
    var count: Int { items.count }
    var lists: [[ACLEntry]] {
        var seen: Set<[ACLEntry]> = []
        return items.compactMap(\.acl).filter { seen.insert($0).inserted }
    }

    init(_ request: Request, settings: ZnodeSettings, on loop: ConsulLoop) throws(Response) {
        self.settings = settings
        isDryRun = request.parameters.has("dry-run")
        let subtree = ZnodeWalk(root: try ZnodeResponses.path(in: request).bytes, depthMax: .max)
        // As for a single write, a stranger's body is not decoded.
        if !loop.settings.tokens.isEnabled {
            _ = try ZnodeClient(request, settings: settings, on: loop)
        }
        items = try request.decodeBody(on: loop) {
            [policy = settings.writes] json throws(DecodeError) in
            try SubtreeItem.list(json, in: subtree, policy: policy)
        }
        let limit = loop.limits.znodeRequestBytesMax
        guard let large = items.first(where: { $0.requestBytes > limit }) else { return }
        throw Response.text(
            413,
            "\(Strconv.quoted(name: large.path)) has \(large.requestBytes) bytes, and "
                + "the server takes \(limit); raise --jute-max-buffer"
        )
    }

    func action(for request: Request, on loop: ConsulLoop) -> HandlerAction {
        let client: ZnodeClient
        do throws(Response) {
            client = try ZnodeClient(request, settings: settings, on: loop)
        } catch {
            return .respond(error)
        }
        guard count > 0 else { return .respond(.text(400, "BadArguments: the list is empty")) }
        if let wait = request.wait(for: .consistent, on: loop) { return wait }
        let plan = SubtreePlan(
            items: items,
            user: ReversalRights.ZnodeUser(
                isManagement: client.isManagement,
                identities: client.identities,
                address: client.address,
                lists: client.lists
            ),
            policy: settings.writes
        )
        if isDryRun {
            return Self.planning { view in
                try plan.check(in: view)
                return plan.permissions
            } then: { (letters: [ByteString]) in
                .respond(
                    .object { json in
                        json.member("Index", 0)
                        json.name("Allowed")
                        json.texts(letters)
                    }
                )
            }
        }
        let header = client.header(of: request)
        return Self.planning { view in
            let steps = try plan.operations(in: view)
            let command = Command.multi(steps.map(\.operation), plan.user.identities)
            return (command.encode(header), steps.map(\.path))
        } then: { (planned: (payload: [UInt8], paths: [ByteString])) in
            let kind = ResponseKind.entry { [paths = planned.paths] outcome, index in
                Self.response(to: outcome, at: index, paths: paths)
            }
            return .propose([planned.payload], kind)
        }
    }

    /// Runs `plan` on a worker, and then `next`. The applier checks the token again.
    /// - Parameter plan: throws a refusal as its `Response`.
    private static func planning<Plan: Sendable>(
        _ plan: @escaping @Sendable (borrowing StateView) throws -> Plan,
        then next: @escaping @Sendable (Plan) -> HandlerAction
    ) -> HandlerAction {
        .respondLater { response in
            response.read { view throws(StateError) -> Result<Plan, Response> in
                do { return .success(try plan(view)) } catch let error as StateError {
                    throw error
                } catch {
                    return .failure(error as? Response ?? .text(500, "\(error)"))
                }
            } then: { result, _ in
                switch result {
                case .failure(let refusal): .respond(refusal)
                case .success(let plan): next(plan)
                }
            }
        }
    }

    private static func response(to outcome: Outcome, at index: UInt64, paths: [ByteString])
        -> Response
    {
        guard case .znode(.multi(let steps)) = outcome else {
            return OutcomeResponse.respond(outcome, .znode { ZnodeResponses.respond($0, at: "/") })
        }
        guard let place = steps.firstIndex(where: { $0.error != nil }),
            let error = steps[place].error
        else { return .object { $0.member("Index", index) } }
        // The paths are valid, so only the limit of an entry's work causes this error.
        if error == .badArguments { return SubtreePlan.tooLarge }
        return ZnodeResponses.failure(error, at: paths[place])
    }
}
