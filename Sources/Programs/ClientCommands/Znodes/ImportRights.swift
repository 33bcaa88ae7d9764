import Bytes
import RoostClient

/// Finds out what the lists that an import sets mean for its own later writes, and for its undo.
struct ImportRights {
    let steps: [SubtreeChange.Step]
    /// The client's permissions under each list of the steps, by the list's text.
    let underLists: [String: String]
    let client: ZnodeClient

    /// A znode that gets children in a later write than the list which forbids that. Only the write
    /// that sets a list is exempt from it.
    func closedParent(writes: @autoclosure () -> [Range<Int>]) -> ByteString? {
        guard underLists.values.contains(where: { !$0.contains("c") }) else { return nil }
        var closed: Set<ByteString> = []
        for write in writes() {
            let parents = steps[write].filter { $0.present == nil }.map(\.wanted.path.znodeParent)
            if let parent = parents.first(where: closed.contains) { return parent }
            for step in steps[write] where step.setsList {
                if underLists[step.wanted.acl.text]?.contains("c") == false {
                    closed.insert(step.wanted.path)
                }
            }
        }
        return nil
    }

    /// A znode whose list, after the steps, does not allow their undo. That reads each znode and
    /// its ancestors, deletes the new ones, and sets changed lists back.
    func obstacleToUndo(present: [ByteString: ListedZnode]) async throws -> ByteString? {
        var allowed = present.mapValues(\.allowed)
        var (lastList, letters) = ([ZnodeAccess](), "")
        for step in steps where step.setsList {
            let (path, list) = (step.wanted.path, step.wanted.acl)
            if let old = step.present?.acl, list.isSame(as: old) { continue }
            if list != lastList { (lastList, letters) = (list, underLists[list.text] ?? "") }
            allowed[path] = letters
            guard letters.contains("r"), step.present == nil || letters.contains("a") else {
                return path
            }
        }
        var seen: Set<ByteString> = []
        for step in steps {
            var path = step.wanted.path.znodeParent
            while seen.insert(path).inserted {
                if allowed[path] == nil { allowed[path] = try await client.listed(path)?.allowed }
                guard allowed[path]?.contains("r") == true else { return path }
                path = path.znodeParent
            }
        }
        let parents = steps.filter { $0.present == nil }.map(\.wanted.path.znodeParent)
        return parents.first { allowed[$0]?.contains("d") != true }
    }
}
