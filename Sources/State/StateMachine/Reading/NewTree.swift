internal import Bytes
public import LogCommands

extension StateView {
    /// The next command that gives a tree which no client has changed to these users of SASL; nil
    /// if there is nothing to do. The root comes last, so an interrupted handover is continued.
    public func handoverOfNewTree(to owners: [String]) throws(StateError) -> Command? {
        guard !owners.isEmpty, try summary.level >= .three, try isUntouched("/") else { return nil }
        let list = owners.map {
            ACLEntry(
                permissions: ACLEntry.open.permissions,
                identity: Identity(scheme: "sasl", id: ByteString($0))
            )
        }
        let paths: [ByteString] = ["/zookeeper/quota", "/zookeeper", "/"]
        for path in paths where try isUntouched(path) {
            return .setACL(SetACLOperation(path: path, acl: list, version: 0), IdentityList([]))
        }
        return nil
    }

    private func isUntouched(_ path: ByteString) throws(StateError) -> Bool {
        let bytes = path.bytes
        guard let znode = try znode(bytes.rawSpan) else { return false }
        let record = znode.record
        return record.acl == .open && record.aversion == 0 && record.cversion == 0
    }
}
