import Foundation
import RoostClient

/// A key's or znode's value from one index on.
struct Version: Encodable {
    var index: UInt64
    /// The value in base64; nil for an empty key, and for a znode with null data.
    var value: String?
    var flags: UInt64?
    /// Whether the key or znode did not exist at this index.
    var isAbsent = false
    /// The index of the change that replaced this version, if the version is known only from that
    /// change.
    var replacedAt: UInt64?
    /// The znode's stat while it had this version's access list; nil if that is not known.
    var stat: ZnodeStat?

    enum CodingKeys: String, CodingKey {
        case index = "Index"
        case value = "Value"
        case flags = "Flags"
    }

    var bytes: Data { Data(base64: value) }
}

extension Version {
    init(_ change: ChangeRecord) {
        self.init(index: change.index, value: change.value, flags: change.flags)
        isAbsent = change.action == "delete"
        stat = change.stat
    }

    /// The version that the change replaced, if the change carries it.
    init?(before change: ChangeRecord) {
        guard let previous = change.previous, let index = change.previousIndex, index != 0,
            index < change.index
        else { return nil }
        self.init(index: index, value: previous.value, flags: previous.flags)
        replacedAt = change.index
        if change.acl == nil { stat = change.stat }
    }
}

/// The changes of one entry that the server has counted but not listed.
struct Omission: Codable {
    var index: UInt64
    var time: String
    var count: UInt64
    var deletions: UInt64
    var folder: String
    var who: ChangeRecord.Author?

    enum CodingKeys: String, CodingKey {
        case index = "Index"
        case time = "Time"
        case count = "Count"
        case deletions = "Deletions"
        case folder = "Folder"
        case who = "Who"
    }
}

/// The line of `--json` for a deletion whose names were too many for the history.
struct CountedDeletion: Encodable {
    let omission: Omission

    enum CodingKeys: String, CodingKey {
        case kind = "Kind"
        case action = "Action"
    }

    func encode(to encoder: any Encoder) throws {
        try omission.encode(to: encoder)
        var members = encoder.container(keyedBy: CodingKeys.self)
        try members.encode("folder", forKey: .kind)
        try members.encode("delete", forKey: .action)
    }
}

private struct HistoryPage: Decodable {
    let changes: Page<ChangeRecord>
    let omitted: [Omission]

    enum CodingKeys: String, CodingKey {
        case omitted = "Omitted"
    }

    init(from decoder: any Decoder) throws {
        changes = try Page(from: decoder)
        let members = try decoder.container(keyedBy: CodingKeys.self)
        omitted = try members.decodeIfPresent([Omission].self, forKey: .omitted) ?? []
    }
}

/// Reads /v1/roost/history.
struct HistoryClient {
    let client: ConsulClient
    let subject: Subject
    /// The parameters that select changes by who made them.
    var authors: [(String, String?)] = []
    /// Whether the restore of a snapshot is passed on as a change of its own.
    var listsRestores = false
    /// The most changes to list for one entry. The server only counts the rest.
    var perEntry: Int?
    var onPage: (Page<ChangeRecord>, [Omission]) -> Void = { _, _ in }

    /// Passes changes to `body`, newest first, until that returns false.
    /// - Returns: whether the scan reached the end of the history.
    @discardableResult
    func scan(
        before index: UInt64? = nil,
        pageItems: Int = CommandLimits.pageItemsMax,
        _ body: (ChangeRecord) throws -> Bool
    ) async throws -> Bool {
        let what = "reading the history of \(subject)"
        var next = index.map { "\($0)" }
        var limit = min(pageItems, CommandLimits.pageItemsMax)
        repeat {
            var query = subject.query + [("limit", "\(limit)")]
            query += authors
            if let perEntry { query.append(("per-entry", "\(perEntry)")) }
            if let next { query.append(("before", next)) }
            let whole: HistoryPage
            do throws(CommandFailure) {
                whole = try await client.decoded(.get, "/v1/roost/history", query, what: what)
            } catch { throw ZnodeClient.advised(error.needingHistory) }
            let page = whole.changes
            for index in page.notKept ?? [] where page.restores?.contains(index) != true {
                Terminal.printError("warning: write \(index) was too large for the history")
            }
            onPage(page, whole.omitted)
            let restores = listsRestores ? (page.restores ?? []).map(ChangeRecord.restore) : []
            // The sort is stable, so the changes of one entry keep their order.
            for var change in (page.items + restores).sorted(by: { $0.index > $1.index }) {
                // Leave CreateIndex out of the output of --json.
                change.createIndex = nil
                guard try body(change) else { return false }
            }
            next = page.next
            limit = min(2 * limit, CommandLimits.pageItemsMax)
        } while next != nil
        return true
    }

    /// The changes at an index, newest first; a transaction may have several.
    func allChanges(at index: UInt64) async throws -> [ChangeRecord] {
        var found: [ChangeRecord] = []
        try await scan(before: index == .max ? nil : index + 1, pageItems: 2) { change in
            if change.index == index { found.append(change) }
            return change.index >= index
        }
        return found
    }

    private func changes(at index: UInt64) async throws -> [ChangeRecord] {
        let all = try await allChanges(at: index)
        let ofValue = all.filter { $0.action != "acl" }
        guard ofValue.isEmpty, !all.isEmpty else { return ofValue }
        throw CommandFailure.conditionNotMet(
            "change \(index) set only the access list; roost undo \(index) takes it back"
        )
    }

    /// Finds the version with this index. A version older than the history is taken from the change
    /// that replaced it.
    func version(_ index: UInt64) async throws -> Version {
        if let change = try await changes(at: index).first { return Version(change) }
        var found: Version?
        try await scan { change in
            if let version = Version(before: change), version.index == index { found = version }
            return found == nil && change.index > index
        }
        guard let found else {
            throw CommandFailure.conditionNotMet(
                "\(subject) has no version \(index) in the history; see roost history"
            )
        }
        return found
    }

    /// The version that was there before the one of this index.
    func version(before index: UInt64) async throws -> Version {
        guard let first = try await changes(at: index).last else {
            throw CommandFailure.conditionNotMet(
                "the version before \(index) is not kept; name another with --from"
            )
        }
        guard let previous = first.previousIndex, previous != 0 else {
            return Version(index: 0, isAbsent: true)
        }
        if let carried = Version(before: first) { return carried }
        return try await version(previous)
    }
}

extension ChangeRecord {
    var listChange: String? { acl.map { ZnodeText.listChange(from: previousACL, to: $0) } }
}
