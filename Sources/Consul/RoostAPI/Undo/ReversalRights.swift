import Bytes
import ConsulACL
import ConsulProtocol
import ConsulServer
import HTTP
import LogCommands
import StateMachine
import ZnodeAccess

/// Who asks for a reversal, as a value for the worker that plans it.
///
/// A reversal is all or nothing, so nothing is filtered: the client must be allowed to write each
/// key, and to read each version of a znode that the plan passes. Whether it may write the znodes
/// is decided when the entry is applied, as for any multi.
struct ReversalRights: Sendable {
    /// The client as ZooKeeper's access lists know it.
    struct ZnodeUser: Sendable {
        let isManagement: Bool
        let identities: IdentityList
        let address: ClientAddress

        static let denial = Response.text(
            403,
            "NoAuth: an access list does not allow this for one of the znodes; "
                + "prove an identity that it names, or send a management token"
        )

        func requireReading(by list: [ACLEntry]) throws(Response) {
            guard isManagement || list.allows(.read, identities: identities, client: address) else {
                throw Self.denial
            }
        }
    }

    static let ofZnodes = AccessRight(.operator, .write)

    /// Nil: ACLs are off.
    private let rights: Rights?
    private let accessor: ByteString?
    private let secret: ByteString
    private let znodes: Result<ZnodeUser, Response>
    private let header: CommandHeader

    init(_ request: Request, settings: ZnodeSettings, on loop: ConsulLoop) {
        rights = request.authorizer?.rights
        accessor = request.authorizer?.accessor
        secret = request.authorizer?.secret ?? ""
        header = request.commandHeader
        do throws(Response) {
            let client = try ZnodeClient(request, settings: settings, on: loop)
            let user = ZnodeUser(
                isManagement: client.isManagement,
                identities: client.identities,
                address: client.address
            )
            znodes = .success(user)
        } catch {
            znodes = .failure(error)
        }
    }

    /// The default policy grants nothing of znodes.
    static func mayWriteZnodes(_ rights: Rights) -> Bool {
        rights.allowsByRule(ofZnodes)
    }

    func znodeUser() throws(Response) -> ZnodeUser {
        if let rights, !Self.mayWriteZnodes(rights) { throw denial(lacking: Self.ofZnodes) }
        return try znodes.get()
    }

    func requireWriting(key: ByteString) throws(Response) {
        let right = AccessRight(.key, .write, on: key)
        guard let rights, !rights.allows(right) else { return }
        let mayKnowName = rights.allows(AccessRight(.key, .read, on: key))
        throw denial(lacking: mayKnowName ? right : AccessRight(.key, .write))
    }

    private func denial(lacking right: AccessRight) -> Response {
        .text(403, ErrorTexts.denied(accessor, lacks: right))
    }

    /// Whether the token allows what it did when the plan was begun.
    func isCurrent(on loop: ConsulLoop) -> Bool {
        guard let rights else { return !loop.settings.tokens.isEnabled }
        return (try? Authorizer.resolve(secret: secret, on: loop))?.rights == rights
    }

    // MARK: Commands

    /// The header of an entry that is applied only if the token may still write the keys.
    func header(forKeys keys: [ByteString]) -> CommandHeader {
        let all = AccessRight(.key, .write, below: ByteString(keys.commonPrefix))
        let isCovered = rights?.allows(all) ?? true
        var header = header
        header.permit = header.permit?.adding(
            isCovered ? [.fixed(all)] : keys.map { .write(.key, $0) }
        )
        return header
    }

    func header(for user: ZnodeUser) -> CommandHeader {
        var header = header
        // The `ip` identity follows from it, and must not be an agent's.
        header.client = user.address
        guard let permit = header.permit else { return header }
        var scope = permit.scope
        scope.allowsByDefault = false
        // A token that stops being a management token must not pass the lists afterwards.
        let needed = [Self.ofZnodes] + (user.isManagement ? [AccessRight(.acl, .write)] : [])
        header.permit = WritePermit(
            aclIndex: permit.aclIndex,
            scope: scope,
            rights: needed.map(WriteRight.fixed)
        )
        return header
    }
}

extension Collection where Element == ByteString {
    var commonPrefix: [UInt8] {
        var common = first?.bytes ?? []
        for name in self {
            common.removeLast(common.count - zip(common, name.bytes).prefix { $0 == $1 }.count)
        }
        return common
    }
}
