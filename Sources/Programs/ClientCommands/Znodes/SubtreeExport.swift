import Bytes
import RoostClient

/// Reads all that lasts of a subtree, or throws. It names what no import could create.
struct SubtreeExport {
    let root: ByteString
    /// Whether access lists must have their hashes.
    let needsLists: Bool
    let takesQuotas: Bool
    let client: ZnodeClient

    /// The znodes, parents first.
    func contents() async throws -> [ZnodeContent] {
        var found: [ZnodeContent] = []
        var places: [ByteString: (place: Int, childrenIndex: UInt64)] = [:]
        var (outdated, omissions, byteCount) = (Set<Int>(), [String](), 0)
        try await client.walk(from: root.exactText, withData: true) { znode in
            let path = znode.path
            if root == "/", path.isInSubtree(ZnodeContent.ownRoot) {
                if Self.isNotable(ofServers: znode) {
                    omissions.append("the servers keep /zookeeper, so this is left out: \(path)")
                }
                return
            }
            let record = try whole(znode)
            if let parent = places[path.znodeParent], record.stat.createIndex > parent.childrenIndex
            {
                outdated.insert(parent.place)
            }
            guard record.stat.ephemeralOwner == nil else {
                return omissions.append("an ephemeral znode is left out: \(path)")
            }
            byteCount += path.bytes.count + (record.data?.utf8.count ?? 0)
            guard byteCount <= CommandLimits.fileBytesMax else { throw ZnodeFile.tooLarge }
            places[path] = (found.count, record.stat.childrenIndex)
            found.append(ZnodeContent(record))
        }
        // A later page had a newer child, whose number the counter that was read would repeat.
        for place in outdated {
            let path = found[place].path.exactText
            let now = try await ZnodeClient.unlessAbsent { try await client.get(path) }
            found[place].sequence = max(found[place].sequence ?? 0, now?.stat.nextSequence ?? 0)
        }
        for (owner, znode) in takesQuotas ? try await quotas() : [] {
            if let place = places[owner]?.place {
                found[place].quota.append(znode)
            } else if znode.name == QuotaZnode.limitsName {
                omissions.append("a quota without a lasting znode is left out: \(owner)")
            }
        }
        for text in omissions { Terminal.printError("warning: \(text)") }
        return found
    }

    private func whole(_ znode: ListedZnode) throws -> ZnodeRecord {
        guard let record = znode.record else { throw ZnodeClient.lacks("read", at: znode.path) }
        if needsLists, record.stat.ephemeralOwner == nil, !znode.allowed.contains("a"),
            record.acl?.isMasked == true
        {
            throw ZnodeClient.lacks("see the hashes in the access list of", at: znode.path)
        }
        return record
    }

    /// Whether a znode in /zookeeper has anything that another cluster lacks. Quotas are read
    /// separately.
    private static func isNotable(ofServers znode: ListedZnode) -> Bool {
        if znode.path == ZnodeContent.ownRoot { return znode.record?.acl != [.open] }
        return !znode.path.isInSubtree(QuotaZnode.root) && znode.path != "/zookeeper/config"
    }

    /// The znodes of the subtree's quotas, each with the path that it is for.
    private func quotas() async throws -> [(owner: ByteString, znode: QuotaZnode)] {
        var found: [(owner: ByteString, znode: QuotaZnode)] = []
        func add(_ znode: ListedZnode) throws {
            let record = try whole(znode)
            if znode.path == QuotaZnode.root, record.acl == [.open] { return }
            let name = QuotaZnode.names.first { $0 == znode.path.znodeName } ?? ""
            let folder = name == "" ? znode.path : znode.path.znodeParent
            let data = name == QuotaZnode.limitsName ? record.data ?? "" : ""
            let owner = folder.moved(from: QuotaZnode.root, to: "/")
            found.append((owner, QuotaZnode(name: name, data: data, acl: record.acl ?? [])))
        }
        let (folder, advice) = (QuotaZnode.folder(of: root), "--no-quotas leaves the quotas out")
        do {
            _ = try await ZnodeClient.unlessAbsent {
                try await client.walk(from: folder.exactText, withData: true, add)
            }
        } catch CommandFailure.conditionNotMet(let text) {
            throw CommandFailure.conditionNotMet("\(text); \(advice)")
        } catch CommandFailure.refused(403, let text, _) where text.hasPrefix("NoAuth:") {
            throw ZnodeClient.lacks("read", at: folder, or: advice)
        }
        return found
    }
}
