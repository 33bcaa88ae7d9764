internal import Bytes
internal import LMDB
public import LogCommands
internal import TextFormats

/// Edits a saved state before it is restored, so that it undoes no revocation of a later state. It
/// runs at the server or in the command that performs the restore, so its rules need no level.
struct Reconciliation {
    var lineage: Lineage
    var scope = RestoreScope.everything
    /// The level at which the state was saved.
    var savedLevel: ClusterLevel
    var lists: ListChoice?
    /// Whether all rights are to be those of the saved state.
    var revivesTokens = false
    /// Whether the later state is that of the cluster into which the restore goes.
    var isRunning = false
    /// Whether `LaterLists` will have the last word.
    var isOverruled = false
}

extension Machine {
    /// Repeats the revocations of a later state of its cluster in this one, which is about to be
    /// restored. If that deletes or demotes a management token, the later ones are added, since
    /// they may be its successors. Discard this state if the report has a refusal.
    /// - Parameter revivesTokens: whether only certificates stay revoked.
    public func repeatRevocations(
        of later: borrowing StateView,
        revivesTokens: Bool,
        lists: ListChoice?
    ) throws(StateError) -> RestoreReport {
        let end = try later.summary
        let lineage = Lineage(of: summary, to: end, isSameCluster: true)
        var terms = Reconciliation(lineage: lineage, savedLevel: summary.level, lists: lists)
        terms.revivesTokens = revivesTokens
        var report = RestoreReport()
        try edit(at: end.clientIndex) { batch throws(StateError) in
            if try batch.reconcile(with: later, terms, &report) {
                try batch.keepManagementTokens(of: later)
            }
            try batch.inherit(from: later)
        }
        return report
    }
}

extension ApplyTransaction {
    /// - Returns: whether one of the saved management tokens is none any longer.
    mutating func reconcile(
        with later: borrowing StateView,
        _ terms: Reconciliation,
        _ report: inout RestoreReport
    ) throws(StateError) -> Bool {
        var losesManagement = false
        if terms.scope.hasConsulData, !terms.revivesTokens {
            report.displacedCount = try later.countDisplaced(of: view)
            let descent = try Descent(terms.lineage, from: view, to: later)
            losesManagement = try deleteTokens(revokedIn: later, descent, &report)
            // Policies and roles exist from level 3 on.
            if summary.level >= .three {
                var rights = LaterRights(descent, beside: transaction.environment)
                rights.report = report
                try rights.compare(view, with: later)
                try reinstate(rights)
                report = rights.report ?? report
                if rights.demotesManagement { losesManagement = true }
            }
            try adoptQueries(of: later, terms.lineage, &report)
        }
        if terms.scope.hasZnodes { try narrowLists(by: later, terms, &report) }
        return losesManagement
    }

    /// Takes from a later state what the last step of a restore into that one would keep of it.
    fileprivate mutating func inherit(from later: borrowing StateView) throws(StateError) {
        let place = transaction.environment
        try mergeRevocations(of: later)
        try raise(try LockCounts(of: later, beside: place))
        if summary.level >= .fourteen {
            try rememberDisplaced(try later.changedForms(beside: place))
        }
        guard summary.level >= .fifteen else { return }
        try mergeRemovedLists(of: later)
        try remember(try DisplacedLists(of: later, beside: place))
    }

    private mutating func deleteTokens(
        revokedIn later: borrowing StateView,
        _ descent: Descent,
        _ report: inout RestoreReport
    ) throws(StateError) -> Bool {
        var losesManagement = false
        var rows = RowPortions(withPrefix: TokenKey.tag, in: tables.meta)
        while let row = try rows.next(in: view)?.value {
            let record = try TokenRecord(decoding: row.rawSpan)
            let token = record.definition
            guard try later.hasRevoked(token, descent) else { continue }
            _ = try apply(DeleteToken(accessor: token.accessor))
            let isSure = try later.hasRevoked(token, Descent(descent.lineage))
            report.add(isSure ? .deleted : .doubted, "token", token.accessor)
            if record.isManagement { losesManagement = true }
        }
        return losesManagement
    }

    fileprivate mutating func keepManagementTokens(of later: borrowing StateView) throws(StateError)
    {
        for token in try later.tokens(in: .policy(id: TokenDefinition.management))
        where try view.tokenHolder(of: token.definition.secret) == nil {
            try keep(try KeptToken(token, in: later))
        }
    }

    /// A prepared query lends its token to every caller, so changing or deleting it may be a
    /// revocation.
    private mutating func adoptQueries(
        of later: borrowing StateView,
        _ lineage: Lineage,
        _ report: inout RestoreReport
    ) throws(StateError) {
        var rows = RowPortions(withPrefix: ObjectKey.object(.preparedQuery, ""), in: tables.meta)
        while let row = try rows.next(in: view)?.value {
            let saved = try ObjectRecord(decoding: row.rawSpan)
            let name = saved.object.name
            let present = try later.object(.preparedQuery, name: name)
            let isDeleted = try later.hasDeleted(secret: saved.object.deletionName)
            let isChanged = present?.modifyIndex ?? 0 > saved.modifyIndex
            let isLater = lineage != .foreign || isDeleted || isChanged
            guard isLater, present?.object != saved.object, saved.object.lendsToken else {
                continue
            }
            try remove(saved.object)
            var fate: RestoreReport.Fate = lineage == .direct || isDeleted ? .deleted : .doubted
            if let present { fate = try store(present) == nil ? .changed : .doubted }
            report.add(fate, "prepared query", name)
        }
    }
}

extension StoredObject {
    /// Whether a prepared query has a token. It is stored as a format's number and JSON.
    fileprivate var lendsToken: Bool {
        let text = Array(value.dropFirst())
        guard let json = try? JSONParser.parse(text.rawSpan, depthMax: Self.depthMax) else {
            return true
        }
        return json.value(of: "Token") != .string("")
    }

    private static let depthMax = 32
}
