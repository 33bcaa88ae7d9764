import Bytes
import LogCommands
import RoostClient

extension ZnodeAccess {
    static let open = ZnodeAccess(scheme: "world", id: "anyone", permissions: "cdrwa")

    /// The entry as a client without the admin permission sees it.
    fileprivate var masked: ZnodeAccess {
        guard scheme == "digest" else { return self }
        let user = String(id.unicodeScalars.prefix { $0 != ":" })
        return ZnodeAccess(scheme: scheme, id: user + ":x", permissions: permissions)
    }

    fileprivate var isMasked: Bool { scheme == "digest" && self == masked }

    fileprivate var entry: ACLEntry {
        let each: [(Character, Permissions)] = [
            ("c", .create), ("d", .delete), ("r", .read), ("w", .write), ("a", .admin),
        ]
        return ACLEntry(
            permissions: Permissions(each.filter { permissions.contains($0.0) }.map(\.1)),
            identity: Identity(scheme: ByteString(scheme), id: ByteString(id))
        )
    }
}

extension [ZnodeAccess] {
    /// Whether the server has replaced the list's hashes.
    var isMasked: Bool { contains(where: \.isMasked) }

    var text: String { map(\.text).joined(separator: ",") }

    /// Whether `other` is sure to grant all that this list does. A hidden hash may be anybody's.
    func grantsNothing(beyond other: [ZnodeAccess]) -> Bool {
        let known = other.filter { !$0.isMasked }
        if isEmpty || known.isEmpty { return isEmpty }
        return map(\.entry).grantsNothing(beyond: known.map(\.entry))
    }

    /// Whether the list may let somebody read whom `other` does not.
    func hasReaders(beyond other: [ZnodeAccess]) -> Bool {
        let readers = filter { $0.permissions.contains("r") }.map {
            ZnodeAccess(scheme: $0.scheme, id: $0.id, permissions: "r")
        }
        return !readers.grantsNothing(beyond: other)
    }

    /// Whether two lists grant the same, as far as their hashes are known.
    func isSame(as other: [ZnodeAccess]) -> Bool {
        if self == other { return true }
        let hidesHashes = isMasked || other.isMasked
        func grants(_ list: [ZnodeAccess]) -> Set<[String]> {
            let shown = hidesHashes ? list.map(\.masked) : list
            return Set(shown.map { [$0.scheme, $0.id, String(Set($0.permissions).sorted())] })
        }
        return grants(self) == grants(other)
    }
}
