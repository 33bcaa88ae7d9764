import Bytes
import ChangeRecords
import ConsulACL
import LogCommands
import StateMachine

/// Decides which values from before a token's creation the token may see. A value that was gone by
/// then needs the right to write, as the preview of an undo does.
///
/// A value is known to have outlived the creation if it is still stored, or if the reader has met
/// the later change that replaced it, as a search does on its way back.
struct EarlierValues {
    /// The index of the token's creation; 0 if ACLs are off.
    var tokenIndex: UInt64 = 0
    /// The indexes of the versions that were replaced since the creation, by the name's hash.
    private var outlived: [Int: UInt64] = [:]

    /// Beyond this many names, their replaced versions stay hidden.
    private static let outlivedMax = 10_000

    /// - Parameter index: that of the change which replaced the value.
    func showsValue(
        replacedAt index: UInt64,
        of name: ByteString,
        kind: ChangeKind,
        to rights: Rights
    ) -> Bool {
        if index >= tokenIndex { return true }
        return kind == .key
            ? rights.allows(AccessRight(.key, .write, on: name))
            : ReversalRights.mayWriteZnodes(rights)
    }

    /// Takes note of a change since the token's creation.
    mutating func note(_ change: borrowing ChangeView) throws(RecordError) {
        let previous = try change.previousIndex()
        guard previous > 0, previous < tokenIndex, outlived.count < Self.outlivedMax else { return }
        outlived[change.name.copiedBytes().hashValue] = previous
    }

    /// Whether the token may see what an earlier change has written.
    mutating func shows(_ event: ChangeEvent, to rights: Rights, in view: borrowing StateView)
        throws(StateError) -> Bool
    {
        switch event.subject {
        case .service: return true
        case .key(let change):
            guard let value = change.version?.value,
                !isShown(event, of: change.key, kind: .key, to: rights)
            else { return true }
            let name = change.key.bytes
            guard let entry = try view.key(name.rawSpan) else { return false }
            guard entry.valueBytes == value.count else { return false }
            return try view.record(of: entry).value == value
        case .znode(let version):
            guard let data = version.data, !data.isEmpty,
                !isShown(event, of: version.path, kind: .znode, to: rights)
            else { return true }
            let path = version.path.bytes
            guard let znode = try view.znode(path.rawSpan) else { return false }
            guard znode.dataBytes == data.count else { return false }
            return try view.data(of: znode) == data
        }
    }

    private mutating func isShown(
        _ event: ChangeEvent,
        of name: ByteString,
        kind: ChangeKind,
        to rights: Rights
    ) -> Bool {
        if showsValue(replacedAt: event.index, of: name, kind: kind, to: rights) { return true }
        guard event.action != .acl, outlived[name.bytes.hashValue] == event.index else {
            return false
        }
        // If the entry has written the name several times, only its last value has outlived it.
        outlived[name.bytes.hashValue] = nil
        return true
    }
}
