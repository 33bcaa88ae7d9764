import Bytes
import Commands
import ConsulACL
import ConsulProtocol
import Replica
import StateMachine

/// What a client's token allows: everything with the management policy, otherwise what the default
/// policy grants.
struct Authorizer: Equatable {
    /// The token's accessor ID; nil for an anonymous client while that token does not exist yet.
    var accessor: ByteString?
    var isManagement: Bool
    var allowsByDefault: Bool

    private static let defaultRights = Rights([], allowsByDefault: true)

    var rights: Rights { isManagement ? .all : allowsByDefault ? Self.defaultRights : .none }

    func allows(_ right: AccessRight) -> Bool { rights.allows(right) }

    /// Whether the client is told that rows were hidden from it. An anonymous one is not, since it
    /// would learn that there are any (Server.maskResultsFilteredByACLs).
    var reportsFiltering: Bool { accessor != nil && accessor != TokenDefinition.anonymous }

    /// Looks the request's token up in the open snapshot; nil if it does not exist.
    static func resolve(_ request: Request, on loop: ConsulLoop) throws(StateError) -> Authorizer? {
        let secret = request.secret(loop.settings.tokens)
        let token = try loop.replica.read { view throws(StateError) in
            secret.bytes.isEmpty
                ? try view.token(accessor: TokenDefinition.anonymous)
                : try view.token(secret: secret)
        }
        guard token != nil || secret.bytes.isEmpty else { return nil }
        return Authorizer(
            accessor: token?.definition.accessor,
            isManagement: token?.isManagement ?? false,
            allowsByDefault: loop.settings.tokens.allowsByDefault
                && !request.endpoint.flags.contains(.ignoresDefaultPolicy)
        )
    }
}

extension Request {
    /// The secret ID that the client sent, or the configured default; "": none.
    func secret(_ settings: TokenSettings) -> ByteString {
        let parameter = parameters.isEmpty ? "" : parameters.first("token")
        let sent = parameter.isEmpty ? headerToken : parameter
        return ByteString(sent.isEmpty ? settings.fallback : sent)
    }

    /// Whether the client has a right, for handlers that decide row by row.
    func allows(_ right: AccessRight) -> Bool { authorizer?.allows(right) ?? true }

    var reportsFiltering: Bool { authorizer?.reportsFiltering ?? false }
}
