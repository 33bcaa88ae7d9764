import MetricTypes
import Platform
package import Raft
package import Replica
import RequestTracing
import Synchronization

/// Measures the Raft thread, at a few additions and two clock readings per commit. Used on that
/// thread only.
package struct ReplicaGauge {
    private let counters: NodeCounters
    private let tickMilliseconds: Int64
    private var role: Role?
    private var leader: NodeID?
    private var leadsSince: Int64?
    /// When this node last lost its leader; nil if there is one.
    private var leaderlessSince: Int64?
    /// Stored but not known to be committed, oldest first.
    private var uncommitted: [Stored] = []

    private struct Stored {
        var last: LogIndex
        var count: UInt64
        var began: Int64
        var asLeader: Bool
    }

    package init(counters: NodeCounters, tickMilliseconds: Int64) {
        self.tickMilliseconds = tickMilliseconds
        self.counters = counters
        leaderlessSince = bootMicroseconds()
        counters.leaderlessCount.add()
    }

    /// A write to the log has returned.
    package mutating func stored(_ write: LogWrite, since began: Int64) {
        guard let first = write.entries.first, let last = write.entries.last else { return }
        let now = bootMicroseconds()
        let took = UInt64(max(0, now - began))
        counters.stages.record(
            StageTimings.Stored(
                first: first.index.rawValue,
                last: last.index.rawValue,
                began: began,
                ended: now
            )
        )
        let count = UInt64(write.entries.count)
        var bytes = 0
        for entry in write.entries {
            bytes += entry.payload.count
            guard role == .leader, entry.kind == .normal else { continue }
            counters.proposalBytes.add(UInt64(entry.payload.count))
            counters.lastProposalBytes.store(entry.payload.count, ordering: .relaxed)
        }
        counters.commitEntries.add(count)
        counters.commitBytes.add(UInt64(bytes))
        if role == .leader {
            counters.dispatches.add(took)
            counters.lastDispatchEntries.store(write.entries.count, ordering: .relaxed)
        } else {
            counters.stores.add(took)
            counters.receivedEntries.add(count)
        }
        // A new leader's entries may replace older ones.
        while let newest = uncommitted.last, newest.last >= first.index { uncommitted.removeLast() }
        uncommitted.append(
            Stored(last: last.index, count: count, began: began, asLeader: role == .leader)
        )
    }

    /// Entries up to here are committed.
    package mutating func committed(_ index: LogIndex) {
        let count = uncommitted.prefix { $0.last <= index }.count
        guard count > 0 else { return }
        let now = bootMicroseconds()
        counters.stages.record(committed: index.rawValue, at: now)
        for stored in uncommitted[..<count] {
            if stored.asLeader {
                counters.agreements.add(UInt64(max(0, now - stored.began)), times: stored.count)
            } else {
                counters.committedReceived.add(stored.count)
            }
        }
        uncommitted.removeFirst(count)
    }

    package mutating func leadershipChanged(_ change: Leadership) {
        let now = bootMicroseconds()
        if change.role != role {
            role = change.role
            count(change.role)
            leadsSince = change.role == .leader ? now / 1_000 : nil
        }
        if let next = change.leader {
            if next != leader { counters.leaderChanges.add() }
            if let since = leaderlessSince { counters.leaderless.add(UInt64(max(0, now - since))) }
            leaderlessSince = nil
            leader = next
        } else if leaderlessSince == nil {
            leaderlessSince = now
            counters.leaderlessCount.add()
        }
    }

    private func count(_ role: Role) {
        switch role {
        case .follower: counters.followerTerms.add()
        case .preCandidate: counters.preCandidateTerms.add()
        case .candidate: counters.candidateTerms.add()
        case .leader: counters.leaderTerms.add()
        }
    }

    package func ticked(_ consensus: borrowing Consensus) throws(ReplicaError) {
        let status = consensus.status
        let first: LogIndex
        do { first = try consensus.log.firstIndex() } catch { throw .raft(.storage(error)) }
        for peer in status.peers where peer.isVoter {
            let silence = UInt64(max(0, peer.ticksSinceContact))
            counters.followerSilences.add(silence * UInt64(tickMilliseconds) * 1_000)
        }
        counters.update(
            RaftMetrics(
                status: status,
                first: first,
                leases: consensus.leaseCount,
                held: consensus.heldCount,
                pendingReads: consensus.pendingReadCount,
                leadsSince: leadsSince,
                asOf: bootMilliseconds(),
                tickMilliseconds: tickMilliseconds
            )
        )
    }
}
