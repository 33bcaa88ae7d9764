import Bytes
import LogCommands
import StateMachine
import ZnodeAccess

/// Decides by the access list of `/`, and by the header `Authorization: digest USER:PASSWORD` or
/// `Authorization: ip`, as ZooKeeper does for snapshots.
struct CommandAccess {
    enum Right {
        case read
        case change
        /// The whole tree, whatever its lists say. Unlike in ZooKeeper, world:anyone grants none of
        /// it, and each permission is needed, not just one.
        case all
    }

    let sources: AdminSources
    let rootList: [ACLEntry]

    func check(_ right: Right, header: String?, from client: ClientAddress) throws(AdminFailure) {
        var proved = ClientAuthentication(rules: sources.authentication.rules, subject: nil)
        if let header {
            let words = header.split(separator: " ", maxSplits: 1).map { String($0) }
            let isValid = proved.authenticate(
                scheme: ByteString(words.first ?? ""),
                secret: words.count == 2 ? Array(words[1].utf8) : nil,
                superDigest: sources.superDigest
            )
            guard isValid else { throw AdminFailure(status: 401, "Not authenticated") }
        }
        if allows(right, to: proved, from: client), right != .all || header != nil { return }
        throw header == nil
            ? AdminFailure(status: 401, "Auth info is missing for the command")
            : AdminFailure(status: 403, "Not authorized")
    }

    private func allows(
        _ right: Right,
        to proved: ClientAuthentication,
        from client: ClientAddress
    ) -> Bool {
        if proved.identities.identities.contains(where: { $0.scheme == "super" }) { return true }
        guard proved.isAdmitted, !sources.needsCertificate else { return false }
        let list = right == .all ? rootList.filter { $0.identity.scheme != "world" } : rootList
        let wanted: [Permissions] =
            switch right {
            case .read: [.read]
            case .change: [.admin]
            case .all: [.read, .write, .create, .delete, .admin]
            }
        // An empty list would allow everything.
        return !list.isEmpty
            && wanted.allSatisfy { list.allows($0, identities: proved.identities, client: client) }
    }
}
