package import LogCommands
import Synchronization
import ZooKeeperProtocol

/// The protection that this server and its cluster require, for code that cannot read the state:
/// ZooKeeper's authentication rules, the ACL settings shown in the console, and reports to peers.
package final class ServerProtection: Sendable {
    /// The users of SASL who alone may use a new tree; empty if it is open.
    package let treeOwners: [String]
    private let acls: ACLMode
    private let authentication: CurrentAuthenticationRules
    private let cluster = Mutex((mode: Protection.open, index: UInt64(0)))

    init(acls: ACLMode, authentication: CurrentAuthenticationRules, treeOwners: [String]) {
        self.treeOwners = treeOwners
        self.acls = acls
        self.authentication = authentication
    }

    package var configured: Protection {
        Protection(acls: acls, zooKeeper: RequiredSchemes(names: authentication.configuredSchemes))
    }

    package var enforced: Protection { configured.raised(to: cluster.withLock { $0.mode }) }

    /// Records the cluster's mode, unless a newer one is known. Each event loop calls this, and
    /// some lag behind.
    /// - Parameter index: the log index as of which the cluster has that mode.
    package func adopt(_ mode: Protection, at index: UInt64) {
        cluster.withLock { cluster in
            guard index > cluster.index else { return }
            cluster = (mode, index)
            authentication.adopt(clusterSchemes: mode.zooKeeper.names)
        }
    }
}
