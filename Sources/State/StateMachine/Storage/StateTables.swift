public import LMDB

/// The state's tables:
///
/// | table | key | value |
/// |---|---|---|
/// | meta | "summary" | StateSummary |
/// | meta | "member", node UInt64 / "members" | MemberRecord / next number UInt64 |
/// | meta | "memberDelay" | see `FirstDelay` |
/// | meta | "patrol" | see `Scrubber` |
/// | meta | "removed", and more | see `RemovedList` |
/// | meta | "token", 00, accessor / "secret", 00, SHA-256 / "tokens" | see `TokenKey` |
/// | meta | "expiry", 00 / "acl", 00 / "aclName", 00, and more | see `TokenKey`, `ACLKey` |
/// | meta | "secretGone", 00, SHA-256, and more | see `DeletedSecretRing` |
/// | meta | "object", and more | see `ObjectKey` |
/// | meta | "tokenOf", 00 / "longZ", 00 / "longK", 00, and more | see `TokenGroup`, `LongNames` |
/// | znodes | path with its last slash as 00 (`NameKey`) | ZnodeRecord |
/// | ephemerals | owner UInt64, path; for a TTL see `OwnedRow` | path if the key is shortened |
/// | acls | "i", ACLID UInt32 / "h", SHA-256 of the list | list (ACLCodec) / ACLID |
/// | acls | "u", ACLID UInt32 | marks a used list, see `AccessListSweep` |
/// | sessions | session UInt64 | ZooKeeperSession |
/// | keys | key (`NameKey`) | KeyRecord |
/// | held | Consul session, 00, key (`NameKey`) | key |
/// | tombstones | "k", key (`NameKey`) / "i", index UInt64, ordinal UInt32 | index and key / key |
/// | tombstones | "n", and more | see `LongNames` |
/// | delays | key (`NameKey`) | end of the lock-delay and key |
/// | catalog | see `CatalogKey` | nodes, services, checks, their indexes |
/// | leases | see `CatalogKey` | Consul's sessions and what they depend on |
/// | blobs | index UInt64, ordinal UInt32, piece UInt32 | a piece of a large value |
///
/// Integers in keys are big-endian, so that they sort. A layout changes only with the cluster's
/// level, which `StateSummary` has.
public struct StateTables: Sendable {
    public static let names = [
        "meta", "znodes", "ephemerals", "acls", "sessions", "keys", "held", "tombstones", "delays",
        "catalog", "leases", "blobs",
    ]

    /// Table and key of the summary.
    public static let summaryPlace = (table: "meta", key: Array("summary".utf8))

    /// How many tables the environment must allow.
    public static var count: Int { names.count }

    let meta: Table
    let znodes: Table
    let ephemerals: Table
    let acls: Table
    let sessions: Table
    let keys: Table
    let held: Table
    let tombstones: Table
    let delays: Table
    let catalog: Table
    let leases: Table
    let blobs: Table

    /// Opens the tables. Creates missing ones unless `create` is false.
    public static func open(
        _ environment: Environment,
        create: Bool = true
    ) throws(StateError) -> StateTables {
        do throws(LMDBError) {
            return StateTables(try environment.openTables(names, create: create))
        } catch {
            throw .storage(error)
        }
    }

    private init(_ opened: [Table]) {
        precondition(opened.count == Self.names.count, "\(opened.count) tables")
        meta = opened[0]
        znodes = opened[1]
        ephemerals = opened[2]
        acls = opened[3]
        sessions = opened[4]
        keys = opened[5]
        held = opened[6]
        tombstones = opened[7]
        delays = opened[8]
        catalog = opened[9]
        leases = opened[10]
        blobs = opened[11]
    }

    /// All tables with their names.
    var all: [(name: String, table: Table)] {
        let opened = [
            meta, znodes, ephemerals, acls, sessions, keys, held, tombstones, delays, catalog,
            leases, blobs,
        ]
        return zip(Self.names, opened).map { (name: $0, table: $1) }
    }
}
