import Bytes
import ChangeRecords
import HTTP
import LogCommands
import StateMachine

/// Gives the znodes of a rewind from a backup their access lists, by `ListRule`.
struct BackupLists {
    /// The znodes that do not get the backup's list.
    private(set) var kept: [ByteString] = []
    private var conflicts: [ByteString] = []
    /// The deleted znodes whose last list the cluster may have forgotten.
    private var doubtful: [ByteString] = []
    private let choice: ListChoice?
    /// Deletions after this index count.
    private let since: UInt64
    private let mayHaveForgotten: Bool

    /// The `StepBudget` steps charged for comparing one entry of a list.
    static let stepsPerEntry = 200

    init(choice: ListChoice?, backupIndex: UInt64, in view: borrowing StateView) throws {
        self.choice = choice
        // A backup from beyond this cluster's index is another's, and dates no deletion here.
        let isForeign = try backupIndex > view.summary.clientIndex
        since = isForeign ? 0 : backupIndex
        let isForgotten = try view.hasForgottenLists(after: backupIndex)
        let isUnrecorded = try view.hasUnrecordedLists(after: backupIndex)
        mayHaveForgotten = !isForeign && choice == nil && (isForgotten || isUnrecorded)
    }

    mutating func settle(_ step: inout ReversalPlan.Step, in view: borrowing StateView) throws {
        guard step.action != .delete, let saved = step.past.accessList else { return }
        let path = step.name.bytes
        let found = try view.presentLists(of: path.rawSpan, after: since)
        var present = found.lists
        step.past.lastList = present.dropFirst(step.present == nil ? 0 : 1).last
        if found.isCut {
            // A part of a list may lack its administrators.
            guard choice == .snapshot else { return doubtful.append(step.name) }
            present.removeLast()
        }
        // An ephemeral znode is deleted, with its list, to make room for the backup's.
        if step.present?.isOfSession == true { present.removeFirst() }
        if present.isEmpty, mayHaveForgotten { doubtful.append(step.name) }
        try view.spend(steps: present.reduce(saved.count) { $0 + $1.count } * Self.stepsPerEntry)
        guard let list = ListRule.list(saved: saved, present: present, choice: choice) else {
            return conflicts.append(step.name)
        }
        if list == saved { return }
        kept.append(step.name)
        step.past.accessList = list
        guard let acl = step.present?.acl else { return }
        step.aspects.remove(.list)
        if try view.aclEntries(acl) != list { step.aspects.insert(.list) }
    }

    /// Throws if the user must choose between lists.
    func requireChoice() throws(Response) {
        guard conflicts.isEmpty else {
            let message =
                "neither the present access list nor the backup's is narrower, so nothing was "
                + "changed; choose with --lists present or --lists snapshot, or by HTTP with "
                + "?lists=present or ?lists=snapshot"
            throw .refusal(409, message, names: conflicts)
        }
        guard doubtful.isEmpty else {
            let message =
                "its access list may have been narrowed before it was deleted, which the cluster "
                + "does not fully remember, so nothing was changed; accept the backup's list with "
                + "--lists snapshot, or by HTTP with ?lists=snapshot"
            throw .refusal(409, message, names: doubtful)
        }
    }
}
