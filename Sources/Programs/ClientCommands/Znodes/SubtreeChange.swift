import ArgumentParser
import Bytes
import RoostClient

struct SubtreeChangeOptions: ParsableArguments {
    @Flag(help: "Only show the difference.") var dryRun = false
    @Flag(name: [.short, .long], help: "Go on despite warnings, without asking.") var yes = false
}

/// Writes of many znodes: shows their difference, asks if there is a warning, sends them in
/// batches, and tells how to undo them.
struct SubtreeChange {
    struct Step {
        var wanted: ZnodeContent
        /// The znode as it was read; nil if it is to be created.
        var present: ZnodeRecord?
        var setsData = true
        /// The kind is set together with the data and the list.
        var setsList = true
    }

    let title: String
    /// The steps in the order of writing.
    var steps: [Step] = []
    /// The reasons why the change needs consent.
    var warnings: [String] = []
    /// It is false if access lists may forbid the client an undo. One of `warnings` then says so.
    var mayUndo = true

    private struct Summary: Encodable {
        var creates: Int
        var updates: Int
        /// The indexes of the changes, oldest first.
        var indexes: [UInt64]
        var items: [ReversalReport.Item]

        enum CodingKeys: String, CodingKey {
            case creates = "Creates"
            case updates = "Updates"
            case indexes = "Indexes"
            case items = "Items"
        }
    }

    static func amount(_ count: Int) -> String { "\(count) znode\(count == 1 ? "" : "s")" }

    func perform(_ options: SubtreeChangeOptions, json: Bool, at client: ConsulClient) async throws
    {
        let report = report(itemsMax: options.dryRun ? .max : CommandLimits.previewItemsMax)
        if !json { report.print(title: title) }
        var indexes: [UInt64] = []
        if !steps.isEmpty {
            let subject = Subject.subtree(Self.root(of: steps[...]).exactText)
            let hasHistory = await client.quiet.keepsHistory(of: subject)
            var warnings = warnings
            if !hasHistory, report.updates > 0 {
                warnings.append("the server has no history, so this cannot be undone")
            }
            for text in warnings { Terminal.printError("warning: \(text)") }
            if !options.dryRun {
                if !options.yes, !warnings.isEmpty {
                    let summary = Terminal.isOutput && !json ? [] : ["\(title): \(report.summary)"]
                    try Consent.require("Go on?", preview: summary)
                }
                indexes = try await write(to: client, hasHistory: hasHistory)
            }
        }
        guard json else { return }
        let (creates, updates) = (report.creates, report.updates)
        try Terminal.json(
            Summary(creates: creates, updates: updates, indexes: indexes, items: report.items)
        )
    }

    private func report(itemsMax: Int) -> ReversalReport {
        let creates = steps.count { $0.present == nil }
        return ReversalReport(
            index: 0,
            to: 0,
            creates: creates,
            updates: steps.count - creates,
            deletes: 0,
            // What is overwritten matters most.
            items: (steps.filter { $0.present != nil }.prefix(itemsMax)
                + steps.filter { $0.present == nil }.prefix(itemsMax)).prefix(itemsMax).map(\.item),
            skips: 0,
            skipped: []
        )
    }

    private func write(to client: ConsulClient, hasHistory: Bool) async throws -> [UInt64] {
        var (count, indexes, undoable) = (0, [UInt64](), Set<UInt64>())
        func report(_ summary: String) {
            guard hasHistory, mayUndo, !undoable.isEmpty else {
                return Terminal.printError(summary)
            }
            Loss.report(summary, undoing: undoable)
        }
        do throws(CommandFailure) {
            while count < steps.count {
                let (written, sent) = try await send(from: count, isDryRun: false, to: client)
                indexes.append(written.index)
                // A counter never falls, so the history has no record of it.
                if sent.contains(where: { $0.setsData || $0.setsList }) {
                    undoable.insert(written.index)
                }
                count = sent.endIndex
            }
        } catch {
            let doubt = error.isTransient ? ", and perhaps more; the command can be repeated" : ""
            report("stopped after \(count) of \(Self.amount(steps.count))\(doubt)")
            guard case .refused(_, let text, _) = error,
                ["BadVersion:", "NodeExists:", "NoNode:"].contains(where: text.hasPrefix)
            else { throw ZnodeClient.advised(error) }
            throw CommandFailure.conditionNotMet("\(text); repeat the command to finish")
        }
        report("wrote \(Self.amount(count))")
        return indexes
    }
}

extension SubtreeChange.Step {
    /// A version that has overflowed is negative, and higher than any other.
    var raisesVersion: Bool {
        guard let version = wanted.version else { return false }
        guard let old = present?.stat.version else { return version != 0 }
        return old >= 0 && Int(version) > old
    }

    var raisesSequence: Bool { wanted.sequence ?? 0 > present?.stat.nextSequence ?? 0 }

    var changesKind: Bool {
        present.map { $0.kind != wanted.kind || $0.ttlMilliseconds != wanted.ttlMilliseconds }
            ?? false
    }

    fileprivate var item: ReversalReport.Item {
        var item = ReversalReport.Item(kind: "znode", path: wanted.path.exactText)
        (item.action, item.value) = (present == nil ? "create" : "set", wanted.data)
        (item.znodeKind, item.ttlMilliseconds) = (wanted.kind, wanted.ttlMilliseconds)
        if setsList, !wanted.acl.isSame(as: present?.acl ?? [.open]) {
            (item.acl, item.currentACL) = (wanted.acl, present?.acl)
        }
        guard let present else { return item }
        item.current = present.data
        if changesKind {
            item.currentZnodeKind = present.kind
            item.currentTTLMilliseconds = present.ttlMilliseconds
        }
        if raisesSequence {
            item.sequence = wanted.sequence.map(Int64.init)
            item.currentSequence = Int64(present.stat.nextSequence)
        }
        if (present.data == nil) != (wanted.data == nil) {
            item.note = wanted.data == nil ? "its data becomes null" : "its data was null"
        } else if raisesVersion, let version = wanted.version {
            item.note = "its version rises from \(present.stat.version) to \(version)"
        }
        return item
    }
}
