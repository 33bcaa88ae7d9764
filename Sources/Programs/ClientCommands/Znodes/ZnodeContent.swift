import Bytes
import RoostClient

/// What an export keeps of a znode.
struct ZnodeContent {
    var path: ByteString
    /// The data in base64, or nil for ZooKeeper's null.
    var data: String?
    var acl: [ZnodeAccess]
    var kind = Self.plainKind
    var ttlMilliseconds: Int64?
    /// The data version, and the number of the next sequential child; nil if they are not known.
    var version: Int32?
    var sequence: Int32?
    /// The znodes of its quota, parents first.
    var quota: [QuotaZnode] = []
    /// Whether it stands for a place rather than for a znode of its own, as an export's root does.
    /// An existing znode then keeps its kind, and also its data and list unless this one has any.
    var isPlace = false

    static let plainKind = "persistent"
    /// The subtree that the servers keep.
    static let ownRoot: ByteString = "/zookeeper"
}

extension ZnodeContent {
    init(_ record: ZnodeRecord) {
        self.init(
            path: ByteString(record.path),
            data: record.data,
            acl: record.acl ?? [],
            kind: record.kind ?? Self.plainKind,
            ttlMilliseconds: record.ttlMilliseconds,
            version: Int32(truncatingIfNeeded: record.stat.version),
            sequence: record.stat.nextSequence
        )
    }

    /// The znodes of its quota, at their paths.
    var quotaContents: [ZnodeContent] {
        quota.map { znode in
            let folder = QuotaZnode.folder(of: path)
            return ZnodeContent(
                path: znode.name == ""
                    ? folder : ByteString(folder.bytes + "/".utf8 + znode.name.bytes),
                data: znode.data,
                acl: znode.acl,
                isPlace: znode.name != QuotaZnode.limitsName
            )
        }
    }
}

/// One of the znodes in which ZooKeeper keeps the quota of /a: the folder /zookeeper/quota/a, whose
/// name is empty here, and its children for the limits and for the usage.
struct QuotaZnode {
    let name: ByteString
    /// The data in base64. It is empty except for the limits, since the servers count the usage.
    let data: String
    let acl: [ZnodeAccess]

    static let root: ByteString = "/zookeeper/quota"
    static let limitsName: ByteString = "zookeeper_limits"
    static let names: [ByteString] = ["", limitsName, "zookeeper_stats"]

    static func folder(of path: ByteString) -> ByteString {
        path == "/" ? root : path.moved(from: "/", to: root)
    }
}

extension ZnodeStat {
    /// The number of the next sequential child. That counts creations, while the children's version
    /// also counts deletions.
    var nextSequence: Int32 { Int32(UInt32(truncatingIfNeeded: childrenVersion &+ children) / 2) }
}
