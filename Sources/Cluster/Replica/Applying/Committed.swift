package import Clocks
package import LogCommands
package import Raft
package import RaftStore
package import StateMachine

/// Committed entries to apply, in order, and the requests of this node that wait for them.
package struct CommittedBatch: Sendable {
    package var entries: [Entry]
    /// The requests that wait for the entries, ascending by offset.
    package var origins: [EntryOrigin] = []
    /// Set in the batch that begins a leader's term: the expiry clock starts from the state after
    /// it.
    package var startsLeases = false

    /// Two batches to apply instead, if it is too long for one transaction; nil for one entry.
    package var halves: (CommittedBatch, CommittedBatch)? {
        let middle = entries.count / 2
        guard middle > 0 else { return nil }
        var first = CommittedBatch(entries: Array(entries[..<middle]))
        var second = CommittedBatch(entries: Array(entries[middle...]))
        for origin in origins {
            if origin.offset < middle {
                first.origins.append(origin)
            } else {
                let offset = origin.offset - middle
                second.origins.append(EntryOrigin(offset: offset, origin: origin.origin))
            }
        }
        second.startsLeases = startsLeases
        return (first, second)
    }
}

/// The request that an entry of a batch completes.
package struct EntryOrigin: Sendable {
    package var offset: Int
    package var origin: Origin
    /// The steps that applying the entry took beyond the estimate from its size.
    var extraSteps = 0

    package init(offset: Int, origin: Origin) {
        self.offset = offset
        self.origin = origin
    }
}

/// Work for the apply thread.
package enum ApplyTask: Sendable {
    case apply(CommittedBatch)
    /// Complete these barriers when everything up to `index` is applied.
    case barrier(index: LogIndex, [Origin])
    /// Replace the state with the leader's snapshot.
    indirect case install(SnapshotManifest)
    /// Replace a corrupt state; this node's other snapshots are corrupt too and are deleted first.
    indirect case refill(SnapshotManifest)
    /// Scan the state for things that the leader should clean up.
    case chores(CleanupScan)
}

/// What a cleanup looks for.
package struct CleanupScan: Sendable {
    /// Look for znodes that have expired by this time of the wall clock.
    package var znodesDueAt: WallTime?
    package var containers: ContainerSearch?
    package var critical: [OverdueCheck] = []
    /// The last entry whose tombstones have expired.
    package var tombstonesThrough: LogIndex?
}

/// What the apply thread reports to `Consensus`.
package struct ApplyReport: Sendable {
    package var applied: LogIndex
    /// The sum of `Origin.weight` of the requests that were completed.
    var weight = 0
    /// Whether the batch had an entry that came from no request of this node.
    var hasOthers = false
    /// All leases in the state; set for the batch that begins a leader's term.
    package var leasesAll: [LeaseChange]?
    /// Changed leases, in order.
    package var leases: [LeaseChange] = []
    /// The running ones of `leases` that a request of this node has changed last.
    var ownLeases: Set<Lease> = []
    /// All leases that still run; set if more have ended than `leases` lists.
    package var remainingLeases: Set<Lease>?
    /// When the next token expires, or `.max` if none does. It is reported with `leasesAll`, and
    /// when tokens have changed.
    package var tokenExpiry: WallTime?
    /// All recorded members; set if they changed.
    package var members: [MemberRecord]?
    /// The state's ensemble, if it has one. It is in the first report about a state, and is
    /// reported with `members` and with `leasesAll`.
    package var ensemble: Ensemble?
    /// Autopilot's stored configuration, empty if there is none; set with `leasesAll`, and if it
    /// changed.
    package var autopilot: [UInt8]?
    /// Commands to propose, found by a cleanup scan.
    package var due: [[UInt8]] = []
    /// The scan's `tombstonesThrough`, if `due` reaps only a portion of those tombstones.
    package var unreapedThrough: LogIndex?
    /// The rest of the scan's search for containers.
    var containers: ContainerSearch?
    /// The quotas that the batch's writes exceeded, for `ApplySurroundings.exceeded`.
    package var quotaExcesses: [QuotaExcess] = []
    /// Digests of the state, ascending by index.
    package var marks: [StateMark] = []
    /// The state's `StateSummary.digestSince`. Only the first report about a state has it.
    package var beginsSince: UInt64?
    /// The new `StateSummary.digestSince`, if the digest has restarted with a new level.
    package var digestSince: UInt64?
    /// The cluster's level, in the first report about a state and when an entry has raised it.
    package var level: ClusterLevel?
    /// The state's `StateView.stampMin`, in the first report about a state that has lock-delays.
    package var stampMin: StampTime?

    package init(applied: LogIndex) { self.applied = applied }
}
