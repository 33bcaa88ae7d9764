/// The rules by which all nodes of a cluster apply entries.
///
/// The state holds the level, and an entry (`RaiseLevel`) raises it by one when every member can
/// apply the next. What an entry does depends on the state's level, never on the version of the
/// program that applies it. Where a rule changes at a level, both forms stand side by side for
/// good, because logs and backups hold entries of every level. All other code may count on
/// `oldestServed`.
///
/// Level 1 is that of version 0.5.0. Level 2, since 0.6.0:
/// - definitions have `OptionalFields`;
/// - access lists that no znode uses are deleted;
/// - a check without a service keeps the `ServiceName` and `ServiceTags` that it was given;
/// - a transaction can lock a key whose holder's session it ended;
/// - a check that is critical already says that its TTL expired, and `serfHealth` that the agent
///   cannot be reached.
///
/// Level 3: the state holds the cluster's ID and a record of every member (`RecordCluster`).
/// It has policies, roles, auth methods, and tokens that expire (`ACLCommand`). A write's right is
/// decided when it is applied (`WritePermit`).
///
/// Level 4: znodes have TTLs and quotas, and `/zookeeper/config` lists the members. The state
/// holds prepared queries, config entries and events, and entries can replace it by a snapshot. No
/// token's accessor is another's secret.
///
/// Level 5: `AdmitMember` renames the member that has its data directory.
///
/// Level 6: the state holds the cluster's `Protection`, and a write is decided by it.
/// The work of a registration or transaction on the catalog is limited (`CatalogWork`).
///
/// Level 7: a deleted znode can be created again with its counters (`ZnodeRevival`).
///
/// Level 8: an undo restores the kind, list and counters of a znode that exists, and gives way to
/// running clients (`ReversalOperation`, `KeyTransactionVerb.setIfMissing`).
///
/// Level 9: entries are dated by the wall clock, and lock-delays have a time of their own
/// (`CommandHeader.steadyMilliseconds`). The record of a very large deletion has its count.
/// A check that leaves a renamed instance, or moves from its node to an instance, raises the
/// indexes of the services that showed it.
///
/// Level 10: the state holds the timers of the checks that are registered at servers
/// (`CheckTimers`). A write to the catalog keeps the fields that the catalog does not list.
///
/// Level 11: a check that is critical at its registration counts as critical only from its first
/// result on (`CheckTimers.firstResultMilliseconds`).
///
/// Level 12: the state remembers the secrets of deleted tokens, and holds revoked certificates
/// (`RevokedCertificate`). A restore keeps both. The rows that a multi or transaction reads and
/// writes are limited (`EntryWork`). Long names and the groups of tokens
/// are indexed (`LongNames`, `TokenGroup`). A write's permit also covers the other spellings of
/// its names (`Rights`, `StateView.lacking`). Checks of the type `session` follow their session.
/// A restore raises the indexes of what it replaces (`RestoreMarks`, `RaisedZxids`). Renaming or
/// deleting a policy or role raises the index of tokens.
/// Consul's sessions are counted.
///
/// Level 13: one command changes or moves a service at a server (`ChangeService`), and the state
/// remembers recent deregistrations (`Deregistered`). A restore keeps the sessions with their locks
/// and ephemeral znodes, the deletions of tokens, and the token that performs it (`Survivors`); its
/// staged rows leave room in their pages for their seals. An update of a token, policy or role may
/// be conditional (`ACLCommand.conditional`). A new leader does not set the clock of lock-delays to
/// its wall clock.
///
/// Level 14: a restore undoes no change or deletion of an ACL object (`LaterRights`), and no
/// change of a znode's access list (`LaterLists`). It dismisses the owner of an ephemeral znode
/// that it cannot keep. Another cluster's snapshot raises the index to the clock, and its sessions
/// end. After it, or a restore as a new cluster, no lock is granted for a minute (`FirstDelay`). A
/// ZooKeeper session keeps the address of its client's last connection. The revoked certificates
/// include retirements, which end a holder's certificates by name (`StoredRetirement`). The catalog
/// lists the nodes by their metadata.
///
/// Level 15: the server that proposes a restore decides its rights and its index, and the last step
/// checks a condition (`RestoreDecision`). A restore lowers no key's LockIndex. The state remembers
/// the changed access lists of deleted znodes (`RemovedList`), and deleted prepared queries.
public struct ClusterLevel: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let number: UInt8

    public init(_ number: UInt8) {
        self.number = number
    }

    public static let one = ClusterLevel(1)
    public static let two = ClusterLevel(2)
    public static let three = ClusterLevel(3)
    public static let four = ClusterLevel(4)
    public static let five = ClusterLevel(5)
    public static let six = ClusterLevel(6)
    public static let seven = ClusterLevel(7)
    public static let eight = ClusterLevel(8)
    public static let nine = ClusterLevel(9)
    public static let ten = ClusterLevel(10)
    public static let eleven = ClusterLevel(11)
    public static let twelve = ClusterLevel(12)
    public static let thirteen = ClusterLevel(13)
    public static let fourteen = ClusterLevel(14)
    public static let fifteen = ClusterLevel(15)

    public static let oldest = one
    public static let newest = fifteen
    /// The levels that this version can apply, and announces to its peers. A peer with an empty
    /// state is at `oldest`, and would refuse a leader that announced only the served levels.
    public static let supported = oldest...newest
    /// Where the window begins. Below this level a server holds its clients back, and a leader
    /// raises the level whoever is away. A program that cannot apply it is no peer.
    public static let oldestServed = twelve

    public var isServed: Bool { self >= .oldestServed }

    public static func < (left: ClusterLevel, right: ClusterLevel) -> Bool {
        left.number < right.number
    }

    /// The following level, or nil if the number would overflow.
    public var next: ClusterLevel? { number < .max ? ClusterLevel(number + 1) : nil }

    public var description: String { "\(number)" }

    /// Why a node that applies these levels cannot follow a cluster at this one; nil if it can.
    public func incompatibility(with levels: ClosedRange<ClusterLevel>, of node: String) -> String?
    {
        guard levels.upperBound.isServed else {
            return "\(node) runs a version that applies levels only up to \(levels.upperBound), "
                + "and peers need level \(Self.oldestServed); stop all servers of that version, "
                + "and upgrade them; see operate/Upgrading.md"
        }
        guard !levels.contains(self) else { return nil }
        return "the cluster is at level \(self), and \(node) applies levels "
            + "\(levels.lowerBound) to \(levels.upperBound); install a newer version of Roost there"
    }
}
