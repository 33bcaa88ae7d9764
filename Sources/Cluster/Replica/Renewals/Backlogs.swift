import Clocks
import Fairness
import LogCommands
import Raft
import RaftStore

/// Since when work has waited that the renewals of this node's clients wait behind.
struct Backlogs {
    /// When the event loop that is furthest behind should have run; nil if none serves clients.
    var loopsDueAt: MonotonicTime?
    /// The last entry that was given to the applier.
    var ordered = LogIndex.zero
    /// The applied index while later entries wait, and the first tick that saw it.
    private(set) var applying: (applied: LogIndex, since: MonotonicTime)?
    var clients = OwnClients()
    /// The last `ReplicaNotice.expiriesDelayed`.
    var publishedHolders: [ExpiryHolder] = []

    mutating func follow(applied: LogIndex, now: MonotonicTime) {
        guard applied < ordered else { return applying = nil }
        if applying?.applied != applied { applying = (applied, now) }
    }
}

/// Tells the leader's `LeaseExcuses` when a member does not hear its clients, and whose they are.
extension Consensus {
    /// Call it at each tick.
    mutating func watchBacklogs(_ effects: inout [ConsensusEffect]) {
        backlogs.follow(applied: node.status().applied, now: monotonic)
        tasks.excuses.advance(to: monotonic, at: node.id)
        let since = busySince
        // A member that sends no news may have heard a client later than this one.
        if reachableLeader != nil, let term = leadership?.term,
            levelControl.peers.keys.allSatisfy({ knowsLeaseNews($0) })
        {
            backlogs.clients.followLeader(of: term, now: monotonic)
        }
        for news in backlogs.clients.tick(isBusy: since != nil, now: monotonic) {
            guard let leader = reachableLeader else { break }
            if leader == node.id {
                hearClients(in: ForwardedRequests(news: news), of: leader)
            } else if knowsLeaseNews(leader) {
                effects.append(.forward(to: leader, ForwardedRequests(news: news)))
            }
        }
        if leadership?.role == .leader { excuseBusyMembers(ownSince: since) }
        let holders = tasks.excuses.holders
        if exchange(&backlogs.publishedHolders, with: holders) != holders {
            effects.append(.notice(.expiriesDelayed(by: holders)))
        }
    }

    /// Takes the renewals and the news of a member's clients. Call it on the leader only.
    mutating func hearClients(in requests: ForwardedRequests, of member: NodeID) {
        renewAsLeader(requests.heartbeats, through: member)
        guard !requests.news.isEmpty else { return }
        tasks.update(requests.news, of: member, now: monotonic, wall: wall, uptime: running.uptime)
    }

    private mutating func excuseBusyMembers(ownSince: MonotonicTime?) {
        if let ownSince {
            tasks.excuses.excuse(node.id, since: ownSince, hasUnclaimed: isOnlyMember)
        }
        // More than the grace would also excuse the running time between a follower's pauses.
        let noticed = monotonic - ListeningClock.graceMilliseconds
        for peer in healthExchange.busyPeers {
            tasks.excuses.excuse(peer, since: noticed, hasUnclaimed: !knowsLeaseNews(peer))
        }
        // Only the applier tells of the registrations at a member that sends no news.
        guard let since = late(backlogs.applying?.since) else { return }
        for peer in levelControl.peers.keys.sorted() where !knowsLeaseNews(peer) {
            tasks.excuses.excuse(peer, since: since, hasUnclaimed: true)
        }
    }

    /// Since when this node has been too busy to hear its clients; nil if it is not. A slow write
    /// to the log does not count, because the node goes on reading meanwhile.
    var busySince: MonotonicTime? {
        let loops = late(backlogs.loopsDueAt)
        guard let applying = backlogs.applying, let since = late(applying.since),
            hasClients(applied: applying.applied)
        else { return loops }
        return min(since, loops ?? since)
    }

    private func late(_ since: MonotonicTime?) -> MonotonicTime? {
        since.flatMap { ListeningClock.isBusy(since: $0, now: monotonic) ? $0 : nil }
    }

    private var isOnlyMember: Bool { node.status().membership.members.count == 1 }

    /// Whether clients may wait for this node's applier. They have long left a follower that lacks
    /// room or installs a snapshot.
    private func hasClients(applied: LogIndex) -> Bool {
        if leadership?.role == .leader { return !backlogs.clients.isEmpty || isOnlyMember }
        return !backlogs.clients.isEmpty && stateDiskError == nil && !corruption.isCorrupt
            && applied >= log.newestManifest?.index ?? .zero
    }

    /// Whether the peer sends and reads `LeaseNews`.
    private func knowsLeaseNews(_ peer: NodeID) -> Bool {
        levelControl.peers[peer]?.contains(.thirteen) == true
    }
}
