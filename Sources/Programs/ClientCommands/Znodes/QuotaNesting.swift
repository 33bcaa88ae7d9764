import Bytes

/// Keeps an import from putting a quota inside or around another one. A znode counts only for the
/// nearest quota, so the inner subtree would escape the outer limits.
struct QuotaNesting {
    let wanted: [ZnodeContent]
    let steps: [SubtreeChange.Step]
    let client: ZnodeClient

    /// Throws if a new quota meets one that is not imported with it.
    func refuse() async throws {
        let created = steps.filter {
            $0.present == nil && $0.wanted.path.isInSubtree(QuotaZnode.root)
        }
        .map(\.wanted.path)
        let (new, imported) = (
            Set(created), Set(wanted.lazy.map(\.path).filter { $0.isInSubtree(QuotaZnode.root) })
        )
        var seen: Set<ByteString> = [QuotaZnode.root, ZnodeContent.ownRoot]
        for limits in created where limits.znodeName == QuotaZnode.limitsName {
            let folder = limits.znodeParent
            var above = folder.znodeParent
            while seen.insert(above).inserted {
                let outer = ByteString(above.bytes + "/".utf8 + QuotaZnode.limitsName.bytes)
                if !new.contains(above), !imported.contains(outer),
                    try await client.listed(outer) != nil
                {
                    throw Self.failure(of: folder, meeting: above)
                }
                above = above.znodeParent
            }
            guard !new.contains(folder) else { continue }
            try await client.walk(from: folder.exactText, withData: false) { inner in
                let isLimits = inner.path.znodeName == QuotaZnode.limitsName
                // A folder that may not be read can hide a quota.
                guard isLimits || inner.record == nil, !imported.contains(inner.path) else {
                    return
                }
                throw Self.failure(
                    of: folder,
                    meeting: isLimits ? inner.path.znodeParent : inner.path
                )
            }
        }
    }

    private static func failure(of folder: ByteString, meeting other: ByteString) -> CommandFailure
    {
        let owners = [folder, other].map { $0.moved(from: QuotaZnode.root, to: "/") }
        return .conditionNotMet(
            "a quota of \(owners[0]) would be nested with that of \(owners[1]), and the inner "
                + "subtree would escape the outer limits, so nothing was changed; add --no-quotas"
        )
    }
}
