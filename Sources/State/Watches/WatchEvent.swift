public import Bytes
public import LogCommands

/// A connection's number on its event loop, reused after it closes.
public struct ClientSlot: RawRepresentable, Hashable, Sendable {
    public let rawValue: UInt32

    public init(rawValue: UInt32) {
        self.rawValue = rawValue
    }
}

/// Kinds of ZooKeeper watches. A watch set by `exists` is a data watch, as in ZooKeeper.
public enum WatchKind: UInt8, CaseIterable, Sendable {
    case data
    case child
    case persistent
    case recursive
}

/// An event for one connection.
public struct ZnodeWatchEvent: Hashable, Sendable {
    /// Raw values as in ZooKeeper (Watcher.Event.EventType).
    public enum Kind: Int32, Sendable {
        case created = 1
        case deleted = 2
        case dataChanged = 3
        case childrenChanged = 4
    }

    public let kind: Kind
    public let path: ByteString
    /// The znode's ACL. Clients that may not read the znode do not get the event.
    public let acl: ACLID
    /// The zxid of the write that caused the event.
    public let zxid: UInt64

    public init(kind: Kind, path: ByteString, acl: ACLID, zxid: UInt64) {
        self.kind = kind
        self.path = path
        self.acl = acl
        self.zxid = zxid
    }
}

enum ZnodePath {
    /// "/a" for "/a/b", "/" for "/a", nil for "/".
    static func parent(of path: ByteString) -> ByteString? {
        let bytes = path.bytes
        guard bytes.count > 1, let slash = bytes.lastIndex(of: UInt8(ascii: "/")) else {
            return nil
        }
        return slash == 0 ? ByteString([UInt8(ascii: "/")]) : ByteString(Array(bytes[..<slash]))
    }
}
