internal import Bytes
internal import LMDB
internal import LogCommands
internal import StateMachine

/// A snapshot that is too old to be Consul's final state. Consul may have granted locks and given
/// out indexes since, so the new cluster begins as a restored one does.
struct OldBackup {
    private let savedMilliseconds: Int64
    private let options: ImportOptions

    /// Returns nil for a final state. A time that is missing, or far in the future, proves no age.
    init?(_ report: ImportReport, _ options: ImportOptions) {
        guard let saved = report.savedMilliseconds,
            (options.nowMilliseconds &- saved).magnitude > ImportLimits.finalStateMillisecondsMax
        else { return nil }
        (savedMilliseconds, self.options) = (saved, options)
    }

    func protect(_ scratch: ScratchState, noting report: inout ImportReport) throws {
        let machine = try scratch.openMachine()
        if options.delaysLocks { try endSessions(of: scratch, by: machine, noting: &report) }
        let summary = machine.summary
        let first = RestoredIndex.first(
            above: summary.clientIndex,
            of: .otherProgram,
            now: options.nowMilliseconds
        )
        try machine.forgetMembers(skippingTo: summary.restores.entry(ofClientIndex: first - 1))
        try machine.markRestored(delaysLocks: options.delaysLocks)
        // As a fact it is part of the fingerprint, so a repeat with another flag is noticed.
        let sessions = options.delaysLocks ? "without" : "with"
        report.source.append(.init("taken for", "a backup, \(sessions) its sessions"))
        let locks =
            options.delaysLocks
            ? ". Its sessions end, and for a minute the cluster grants no lock and creates no "
                + "ephemeral znode. If Consul has not run since, or all holders of locks have "
                + "stopped, import with --no-lock-delay" : ""
        report.warn("the snapshot \(age), so it counts as a backup: indexes jump ahead\(locks)")
    }

    private var age: String {
        if savedMilliseconds <= 0 { return "does not say when it was saved" }
        return savedMilliseconds > options.nowMilliseconds
            ? "is dated over an hour ahead of this machine's clock" : "is over an hour old"
    }

    /// Ends only Consul's: those of an import from ZooKeeper in the same directory are final.
    private func endSessions(
        of scratch: ScratchState,
        by machine: Machine,
        noting report: inout ImportReport
    ) throws {
        let (ids, keyCount) = (try Self.sessionIDs(in: scratch), machine.summary.keyCount)
        guard !ids.isEmpty else { return }
        for start in stride(from: 0, to: ids.count, by: ImportLimits.endedAtOnceMax) {
            let first = machine.summary.appliedIndex + 1
            let batch = ids[start...].prefix(ImportLimits.endedAtOnceMax)
            let entries = zip(first..., batch).map { index, id in
                let command = Command.destroyConsulSession(DestroyConsulSession(id: id))
                let payload = command.encode(CommandHeader())
                return CommittedEntry(index: index, term: ScratchState.term, payload: payload)
            }
            _ = try machine.apply(entries)
        }
        report.count("sessions", -ids.count)
        report.leaveOut("sessions", ids.count, because: "the snapshot is a backup")
        let deleted = Int(keyCount - machine.summary.keyCount)
        guard deleted > 0 else { return }
        report.count("keys", -deleted)
        report.leaveOut("keys", deleted, because: "the end of their session deletes them")
    }

    private static func sessionIDs(in scratch: ScratchState) throws -> [ByteString] {
        let reading = try ReadTransaction(scratch.environment)
        let view = StateView(reading.reader, tables: scratch.tables)
        var ids: [ByteString] = []
        try view.forEachConsulSession { ids.append($0.definition.id) }
        return ids
    }
}
