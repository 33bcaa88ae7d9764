import Bytes
import ConsulProtocol
import Foundation
import RoostClient
import TextFormats

/// The requests of a change: its writes, and the dry run that precedes them.
extension SubtreeChange {
    /// The response of PUT /v1/roost/subtree.
    struct Written: Decodable {
        var index: UInt64
        /// After a dry run, the client's permissions under the list of each step.
        var allowed: [String]?

        enum CodingKeys: String, CodingKey {
            case index = "Index"
            case allowed = "Allowed"
        }
    }

    /// The steps of each write.
    var writes: [Range<Int>] {
        var ranges: [Range<Int>] = []
        while case let start = ranges.last?.upperBound ?? 0, start < steps.count {
            ranges.append(start..<start + batch(from: start).count)
        }
        return ranges
    }

    /// The lowest znode whose subtree has all these steps, of which there is at least one.
    static func root(of steps: ArraySlice<Step>) -> ByteString {
        steps.reduce(into: steps[steps.startIndex].wanted.path) { root, step in
            while !step.wanted.path.isInSubtree(root) { root = root.znodeParent }
        }
    }

    /// Sends one write.
    /// - Returns: the response, and the steps that the write had.
    func send(from start: Int, isDryRun: Bool, to client: ConsulClient)
        async throws(CommandFailure) -> (written: Written, steps: ArraySlice<Step>)
    {
        let items = batch(from: start)
        var json = JSONWriter()
        json.beginArray()
        for item in items { json.raw(item) }
        json.endArray()
        let sent = steps[start..<start + items.count]
        let root = Self.root(of: sent).exactText
        let request = APIRequest(
            .put,
            ZnodeClient.subtreeRoute,
            [("path", root)] + (isDryRun ? [("dry-run", nil)] : []),
            body: Data(json.bytes),
            what: "\(isDryRun ? "checking" : "writing") the znodes from \(root)"
        )
        do {
            return (try await client.decoded(Written.self, from: request), sent)
        } catch {
            guard case .refused(400, let text, let what) = error,
                text.contains("unknown field") || text.contains("takes no ?dry-run")
            else { throw error }
            let reason = "the server is too old to check this, or to keep counters; upgrade it"
            throw .refused(status: 400, text: reason, what: what)
        }
    }

    /// Throws if the server would refuse a step because of its list, kind or size, or of the
    /// client's rights. Of the new znodes it sends only those that differ in these respects.
    /// - Returns: the client's permissions under each list, by the list's text.
    @discardableResult
    func rehearse(at client: ConsulClient) async throws(CommandFailure) -> [String: String] {
        let created = Set(steps.lazy.filter { $0.present == nil }.map(\.wanted.path))
        let sizes = steps.map { $0.setsData ? $0.wanted.data?.utf8.count ?? 0 : 0 }
        let largest = sizes.indices.max { sizes[$0] < sizes[$1] }
        var (sample, seen) = (SubtreeChange(title: title), Set<[ByteString]>())
        for (place, var step) in steps.enumerated() {
            let (wanted, parent) = (step.wanted, step.wanted.path.znodeParent)
            let traits = [
                created.contains(parent) ? "" : parent, ByteString(wanted.acl.text),
                ByteString("\(wanted.kind) \(wanted.ttlMilliseconds ?? 0)"),
            ]
            guard step.present != nil || seen.insert(traits).inserted || place == largest else {
                continue
            }
            if place != largest { step.wanted.data = "" }
            step.present?.stat.size = 0
            sample.steps.append(step)
        }
        var (permissions, start) = ([String: String](), 0)
        while start < sample.steps.count {
            do {
                let (written, sent) = try await sample.send(from: start, isDryRun: true, to: client)
                for (step, letters) in zip(sent, written.allowed ?? []) where step.setsList {
                    permissions[step.wanted.acl.text] = letters
                }
                start = sent.endIndex
            } catch { throw ZnodeClient.advised(error) }
        }
        return permissions
    }

    /// The items of the next write. Old data counts too, so that the history keeps all of it.
    private func batch(from start: Int) -> [[UInt8]] {
        var (items, byteCount) = ([[UInt8]](), 0)
        for step in steps[start...].prefix(ConsulLimits.subtreeWritesMax) {
            let item = step.json
            byteCount += item.count + (step.present?.stat.size ?? 0)
            if !items.isEmpty, byteCount > CommandLimits.subtreeBatchBytesMax { break }
            items.append(item)
        }
        // The servers would delete a container that has a counter and still lacks its children.
        while items.count > 1, case let end = start + items.count, end < steps.count,
            steps[end - 1].wanted.kind == "container",
            steps[end].wanted.path.znodeParent == steps[end - 1].wanted.path
        {
            items.removeLast()
        }
        return items
    }
}

extension SubtreeChange.Step {
    fileprivate var json: [UInt8] {
        var json = JSONWriter()
        json.beginObject()
        json.member("Path", wanted.path)
        if setsData {
            json.name("Data")
            if let data = wanted.data { json.string(data) } else { json.null() }
        }
        if setsList {
            json.name("ACL")
            json.beginArray()
            for entry in wanted.acl {
                json.beginObject()
                json.member("Scheme", ByteString(entry.scheme))
                json.member("ID", ByteString(entry.id))
                json.member("Permissions", ByteString(entry.permissions))
                json.endObject()
            }
            json.endArray()
        }
        if setsData, setsList, wanted.kind != ZnodeContent.plainKind {
            json.member("ZnodeKind", ByteString(wanted.kind))
            if let ttl = wanted.ttlMilliseconds { json.member("TTLMilliseconds", Int(ttl)) }
        }
        if raisesVersion, let version = wanted.version { json.member("Version", Int(version)) }
        if raisesSequence, let next = wanted.sequence { json.member("Sequence", Int(next)) }
        if let stat = present?.stat {
            json.name("Replaces")
            json.beginObject()
            json.member("CreateIndex", stat.createIndex)
            json.member("ModifyIndex", stat.modifyIndex)
            json.member("ACLVersion", stat.aclVersion)
            json.endObject()
        }
        json.endObject()
        return json.bytes
    }
}
