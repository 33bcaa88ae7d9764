internal import Bytes
internal import LogCommands

extension StateView {
    /// Whether the access list of any znode outside /zookeeper denies something to a client
    /// without an identity. It reads all znodes if none does.
    public func hasClosedZnode() throws(StateError) -> Bool {
        let own = Array("\0zookeeper".utf8)
        let below = [Array("/zookeeper\0".utf8), Array("/zookeeper/".utf8)]
        var open: Set<ACLID> = []
        var isClosed = false
        try scan(RawSpan(), in: tables.znodes) { key, value throws(StateError) in
            let list = try Self.znodeRecord(value).acl
            if list == .open || open.contains(list) { return true }
            if key.hasSameBytes(as: own.rawSpan) { return true }
            for prefix in below {
                if key.hasPrefix(prefix.rawSpan) { return true }
            }
            var granted: Permissions = []
            for entry in try aclEntries(list) where entry.identity == .anyone {
                granted.formUnion(entry.permissions)
            }
            isClosed = !granted.isSuperset(of: ACLEntry.open.permissions)
            open.insert(list)
            return !isClosed
        }
        return isClosed
    }
}
