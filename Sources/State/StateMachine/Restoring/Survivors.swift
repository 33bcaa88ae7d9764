internal import Bytes
internal import Crypto
internal import LMDB
internal import LogCommands

/// What a restore does not take back, from level 13 on: sessions with their locks and ephemeral
/// znodes, the deletions of tokens, and the token that performs it. From level 15 on, also
/// `LockCounts` and the memory of changed access lists. Other rights are the proposer's business.
struct Survivors {
    /// Whether the sessions that only the snapshot has end.
    fileprivate var endsSessions = false
    fileprivate var locks: LivingLocks?
    fileprivate var ephemerals: LivingEphemerals?
    fileprivate var revokedTokens: SpillList?
    fileprivate var rights: LaterRights?
    fileprivate var changedForms: SpillList?
    fileprivate var lists: LaterLists?
    fileprivate var lockCounts: LockCounts?
    fileprivate var changedLists: DisplacedLists?
    fileprivate var performer: KeptToken?

    /// The kinds of names that are marked while the rows are replaced; see `Staging`.
    enum Mark: UInt8 {
        case consulSession, semaphore, zooKeeperSession, znode

        fileprivate func key(_ name: [UInt8]) -> [UInt8] {
            Staging.markTag + [rawValue] + Array(SHA256.hash(data: name))
        }
    }
}

extension ApplyTransaction {
    /// Call it before the restore changes the state. Nothing survives below level 13.
    mutating func survivors(of staging: Staging, _ lineage: Lineage) throws(StateError) -> Survivors
    {
        var survivors = Survivors()
        guard summary.level >= .thirteen else { return survivors }
        let terms = staging.terms ?? RestoreTerms()
        survivors.endsSessions = lineage != .foreign || terms.delaysLocks
        if staging.scope.hasZnodes {
            survivors.ephemerals = try saveEphemerals(endingOthers: survivors.endsSessions)
            if appliesLaterRights, !terms.revivesTokens {
                survivors.lists = try laterLists(than: staging, lineage)
            }
            if summary.level >= .fifteen {
                survivors.changedLists = try DisplacedLists(
                    of: view,
                    beside: transaction.environment
                )
            }
        }
        guard staging.scope.hasConsulData else { return survivors }
        survivors.locks = try saveLocks()
        survivors.performer = try performingToken()
        if summary.level >= .fourteen {
            survivors.changedForms = try view.changedForms(beside: transaction.environment)
        }
        if summary.level >= .fifteen {
            survivors.lockCounts = try LockCounts(of: view, beside: transaction.environment)
        }
        guard !terms.revivesTokens else { return survivors }
        // From level 15 on only the tokens that were deleted during the upload are left.
        let remembered = summary.level >= .fifteen ? .interrupted : lineage
        survivors.revokedTokens = try revokedTokens(in: staging, remembered)
        if appliesLaterRights { survivors.rights = try laterRights(than: staging, lineage) }
        return survivors
    }

    /// Writes all that needs no node into the restored rows. It reads the marks.
    mutating func reinstate(_ survivors: Survivors) throws(StateError) {
        if let lists = survivors.lists { try reinstate(lists) }
        let ends = survivors.endsSessions
        if let ephemerals = survivors.ephemerals { try reinstate(ephemerals, endingOthers: ends) }
        if let locks = survivors.locks { try reinstateKeys(of: locks, endingOthers: ends) }
        if let accessors = survivors.revokedTokens {
            for accessor in accessors { _ = try apply(DeleteToken(accessor: ByteString(accessor))) }
        }
        if let rights = survivors.rights { try reinstate(rights) }
        if let performer = survivors.performer { try preventLockout(of: performer) }
        if let forms = survivors.changedForms { try rememberDisplaced(forms) }
        if let lists = survivors.changedLists { try remember(lists) }
        if let counts = survivors.lockCounts { try raise(counts) }
    }

    /// Call it when the catalog has the living nodes again.
    mutating func reinstateSessions(of survivors: Survivors) throws(StateError) {
        if let locks = survivors.locks { try reinstateSessions(of: locks) }
    }

    /// - Returns: false if the name has the mark already.
    @discardableResult
    mutating func markLiving(_ mark: Survivors.Mark, _ name: [UInt8]) throws(StateError) -> Bool {
        let key = mark.key(name)
        guard try row(key.rawSpan, in: tables.meta) == nil else { return false }
        try put(key.rawSpan, RawSpan(), in: tables.meta)
        return true
    }

    func isLiving(_ mark: Survivors.Mark, _ name: [UInt8]) throws(StateError) -> Bool {
        let key = mark.key(name)
        return try row(key.rawSpan, in: tables.meta) != nil
    }
}
