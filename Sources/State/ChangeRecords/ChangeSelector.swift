public import Bytes

/// What a stream or a page of history is about.
public enum ChangeSelector: Hashable, Sendable {
    case key(ByteString)
    /// The keys that begin with this prefix.
    case prefix(ByteString)
    /// The instances of a service; ASCII case does not matter, as in the catalog.
    case service(ByteString)
    case znode(ByteString)
    /// A znode and all below it.
    case subtree(ByteString)

    public var kind: ChangeKind {
        switch self {
        case .key, .prefix: .key
        case .service: .service
        case .znode, .subtree: .znode
        }
    }

    public func matches(_ change: borrowing ChangeView) -> Bool {
        matches(change.kind, name: change.name)
    }

    public func matches(_ kind: ChangeKind, name: RawSpan) -> Bool {
        guard kind == self.kind else { return false }
        switch self {
        case .key(let wanted), .znode(let wanted):
            return name.hasSameBytes(as: wanted.bytes.rawSpan)
        case .prefix(let prefix): return name.hasPrefix(prefix.bytes.rawSpan)
        case .service(let wanted):
            guard name.byteCount == wanted.bytes.count else { return false }
            for place in wanted.bytes.indices
            where wanted.bytes[place].lowercased != name[byte: place].lowercased {
                return false
            }
            return true
        case .subtree(let root):
            guard name.hasPrefix(root.bytes.rawSpan) else { return false }
            let (slash, count) = (UInt8(ascii: "/"), root.bytes.count)
            return name.byteCount == count || root.bytes.last == slash || name[byte: count] == slash
        }
    }

    /// Whether the selector can match a name of its kind that begins with `prefix`.
    func mayMatch(namesWithPrefix prefix: [UInt8]) -> Bool {
        switch self {
        case .key(let name), .znode(let name): name.bytes.starts(with: prefix)
        case .service(let name): name.lowercased.bytes.starts(with: prefix.map(\.lowercased))
        case .prefix(let name), .subtree(let name):
            name.bytes.starts(with: prefix) || matches(kind, name: prefix.rawSpan)
        }
    }
}
