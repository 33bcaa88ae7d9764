import Raft
import Replica

/// A process's connections to the other nodes.
struct ProcessLinks: ReplicaPeers {
    let place: Schedule.Place
    unowned let run: SimulationRun

    private var node: NodeID { place.host.id }

    func send(_ messages: [Message]) {
        for message in messages { run.votes.sends(message, from: place.host) }
        run.network.send(messages, from: node, in: run)
    }

    func send(_ requests: ForwardedRequests, to leader: NodeID) {
        var requests = requests
        if run.mutant == .claimsNoLeases { requests.news.claims = [] }
        if run.mutant == .hidesStartedLeases { requests.news.changes = [] }
        run.network.send(requests, from: node, to: leader, in: run)
    }

    func send(_ responses: [ForwardResponse], to peer: NodeID) {
        run.network.send(responses, from: node, to: peer, in: run)
    }

    /// Responses and health do not wait here.
    func flush(to peer: NodeID) {}
    func flushHealth(to peer: NodeID) {}

    func send(_ report: DigestReport, to leader: NodeID) {
        run.network.send(report, from: node, to: leader, in: run)
    }

    func send(_ reply: DigestReply, to member: NodeID) {
        if reply.equalAt > .zero { run.tally.compared += 1 }
        run.network.send(reply, from: node, to: member, in: run)
    }

    func send(_ health: MemberHealth, to peer: NodeID) {
        var health = health
        if run.mutant == .hidesBusyFollower { health.isBusy = false }
        if run.mutant == .staysBusy { health.isBusy = true }
        run.network.send(health, from: node, to: peer, in: run)
    }

    func stream(_ transfer: SnapshotTransfer) {
        SnapshotTransit.begin(transfer, from: place, in: run)
    }
}
