internal import Bytes
internal import LMDB
internal import LogCommands

/// Gives each znode of a saved state the list that `ListRule` chooses.
private struct ListNarrowing {
    enum Verdict {
        case saved, conflict, overruled
        /// The saved list, which the user wants although it grants more than a present one.
        case chosen([ACLEntry])
        case later([ACLEntry])
    }

    private struct Pair: Hashable {
        let saved: ACLID
        let present: ACLID?
        let isSet: Bool
    }

    private let terms: Reconciliation
    /// Znodes share few lists.
    private var verdicts: [Pair: Verdict] = [:]
    private static let verdictsMax = 256

    init(_ terms: Reconciliation) { self.terms = terms }

    mutating func verdict(
        on record: ZnodeRecord,
        in saved: borrowing StateView,
        present: ZnodeRecord?,
        removed: RemovedList?,
        in later: borrowing StateView
    ) throws(StateError) -> Verdict {
        let isSet = present?.hasChangedList == true
        let pair = Pair(saved: record.acl, present: present?.acl, isSet: isSet)
        if removed == nil, let known = verdicts[pair] { return known }
        let own = try saved.aclEntries(record.acl)
        var lists: [[ACLEntry]] = []
        if let present { lists.append(try later.aclEntries(present.acl)) }
        if let removed { lists.append(try removed.contents.entries) }
        var verdict = Verdict.conflict
        let list =
            terms.revivesTokens
            ? own : ListRule.list(saved: own, present: lists, choice: terms.lists)
        if let list, list != own {
            verdict = .later(list)
        } else if list != nil {
            verdict = lists.allSatisfy { own.grantsNothing(beyond: $0) } ? .saved : .chosen(own)
        }
        if terms.isOverruled, let present, present.acl != .open || isSet,
            !lists[0].grantsNothing(beyond: list ?? own)
        {
            verdict = .overruled
        }
        if verdicts.count >= Self.verdictsMax { verdicts = [:] }
        if removed == nil { verdicts[pair] = verdict }
        return verdict
    }
}

extension ApplyTransaction {
    mutating func narrowLists(
        by later: borrowing StateView,
        _ terms: Reconciliation,
        _ report: inout RestoreReport
    ) throws(StateError) {
        if terms.isRunning { try resetLists(&report) }
        let hasRemoved = try later.removedListCount > 0
        let doubts = try mayHaveForgotten(later, terms)
        var narrowing = ListNarrowing(terms)
        var rows = RowPortions(withPrefix: [], in: tables.znodes)
        while let (key, row) = try rows.next(in: view) {
            let record = try StateView.znodeRecord(row.rawSpan)
            var present = try later.storedRecord(key.rawSpan)
            if record.isEphemeral {
                // It keeps its data only in a new cluster, and only if the sessions are kept.
                guard !terms.isRunning, present?.czxid == record.czxid else { continue }
            } else if present?.isEphemeral == true, record.childCount == 0 {
                // It takes the saved znode's place, or is gone by then.
                present = nil
            }
            var removed: RemovedList?
            if hasRemoved, present?.hasChangedList != true {
                removed = try later.removedList(key.rawSpan)
                // A deletion that the saved state knows came before it.
                if removed != nil, try removed == view.removedList(key.rawSpan) { removed = nil }
            }
            if present == nil, removed == nil {
                if doubts, terms.lists == nil { report.forgotten.add(try path(key, row)) }
                if doubts { report.add(.unchecked, "znode", ByteString(try path(key, row))) }
                continue
            }
            let isCut = try removed?.contents.isCut == true
            if isCut, !terms.revivesTokens, terms.lists != .present {
                if terms.lists == nil { report.forgotten.add(try path(key, row)) }
                report.add(.unchecked, "znode", ByteString(try path(key, row)))
                removed = nil
            }
            switch try narrowing.verdict(
                on: record,
                in: view,
                present: present,
                removed: removed,
                in: later
            ) {
            case .saved: break
            case .chosen(let list):
                // As a list that was set, it ends what is remembered of this path.
                guard record.aversion == 0 else { break }
                if terms.isRunning { try keepOriginal(record, key: key) }
                try relist(record, key: key, by: list, versionMin: 0)
            case .conflict: report.conflicts.add(try path(key, row))
            case .overruled: report.overruled.add(try path(key, row))
            case .later(let list):
                report.add(
                    isCut && removed != nil ? .cut : .relisted,
                    "znode",
                    ByteString(try path(key, row))
                )
                if terms.isRunning { try keepOriginal(record, key: key) }
                try relist(record, key: key, by: list, versionMin: present?.aversion ?? 0)
            }
        }
    }

    /// Below level 15 no list is remembered. But nothing was narrowed in a cluster that has had no
    /// list beside that of /zookeeper/config.
    private func mayHaveForgotten(_ later: borrowing StateView, _ terms: Reconciliation)
        throws(StateError) -> Bool
    {
        guard terms.lineage != .foreign, !terms.revivesTokens else { return false }
        if terms.savedLevel < .fifteen, try later.summary.aclNewest > AccessListSweep.countMin {
            return true
        }
        return try later.hasForgottenLists(after: summary.clientIndex)
    }

    /// The lists that a decision has replaced, for the next one. No piece has these rows.
    ///
    /// ```
    /// "restore" 02 hash of the znode's key    its ACLID and aversion as UInt64, then its key
    /// ```
    private static let originalTag = Staging.key + [2]

    private mutating func keepOriginal(_ record: ZnodeRecord, key: [UInt8]) throws(StateError) {
        var writer = ByteWriter(reserving: 16 + key.count)
        writer.integer(UInt64(record.acl.value))
        writer.integer(UInt64(UInt32(bitPattern: record.aversion)))
        writer.append(key)
        let name = Self.originalTag + RemovedList.hash(key)
        try put(name.rawSpan, writer.bytes.rawSpan, in: tables.meta)
    }

    private mutating func resetLists(_ report: inout RestoreReport) throws(StateError) {
        for fate in RestoreReport.Fate.ofZnodes { report.forget(fate) }
        var rows = RowPortions(withPrefix: Self.originalTag, in: tables.meta)
        while let (name, row) = try rows.next(in: view) {
            let key = Array(row.dropFirst(16))
            if var record = try znodeRecord(key.rawSpan) {
                record.acl = ACLID(UInt32(truncatingIfNeeded: row.rawSpan[word: 0]))
                record.aversion = Int32(truncatingIfNeeded: row.rawSpan[word: 8])
                try rewrite(record, key: key.rawSpan)
            }
            try delete(name.rawSpan, in: tables.meta)
        }
    }

    private func path(_ key: [UInt8], _ row: [UInt8]) throws(StateError) -> [UInt8] {
        try view.name(.znode, key.rawSpan, row.rawSpan)
    }

    private mutating func relist(
        _ old: ZnodeRecord,
        key: [UInt8],
        by list: [ACLEntry],
        versionMin: Int32
    ) throws(StateError) {
        var record = old
        record.acl = try intern(list)
        record.aversion = max(old.aversion &+ 1, versionMin)
        try rewrite(record, key: key.rawSpan)
    }
}
