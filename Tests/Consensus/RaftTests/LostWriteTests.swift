import Testing

@testable import Raft

/// Node 1 has committed entries with node 2, whose disk is then set back. Nodes 2 and 3 go on
/// without them. Node 1 acknowledged their entries at those indexes, and seemed to have lost some.
@Suite struct LostWriteTests {
    private let cluster = Cluster(limits: RaftLimits())
    private let holder: Member
    private let leader: Member

    init() throws {
        let voters = Membership(voters: [NodeID(1), NodeID(2), NodeID(3)])
        for node in voters.members { try cluster.add(node, membership: voters) }
        (holder, leader) = (cluster.members[0], cluster.members[2])
        let older = cluster.members[1]
        try holder.change { $0.campaign() }
        try cluster.settle()
        let copy = older.disk.copy()
        leader.crash()
        try propose(count: 3, at: holder)
        for member in [holder, older] { member.crash() }
        older.disk.setBack(to: copy)
        for member in [older, leader] { try member.restart() }
        try leader.change { $0.campaign() }
        try cluster.settle()
    }

    private func propose(count: Int, at member: Member) throws {
        for _ in 0..<count {
            _ = try member.change { node throws(RaftError) in try node.propose([[1]]) }
            try cluster.settle()
        }
    }

    private func pass(ticks: Int) throws {
        for _ in 0..<ticks {
            for member in cluster.members { try member.change { $0.tick() } }
            try cluster.settle()
        }
    }

    @Test(arguments: [0, 1, 10], [false, true])
    func `the holder finds the conflict and acknowledges nothing`(writes: Int, isCompacted: Bool)
        throws
    {
        try propose(count: writes, at: leader)
        if isCompacted {
            let membership = holder.look { $0.status().membership }
            try holder.disk.compact(upTo: LogIndex(3), membership: membership)
        }
        let kept = holder.disk.all
        try holder.restart()
        cluster.exchangeReports()
        try pass(ticks: 30)
        #expect(holder.look { $0.conflict } == LogIndex(2))
        #expect(holder.disk.all == kept && !holder.hasEverForgotten)
        #expect(leader.look { $0.status().peers[0].match } == .zero)
    }

    @Test func `a later snapshot does not replace the last copy`() throws {
        let kept = holder.disk.all
        try holder.restart()
        try pass(ticks: 3)
        try propose(count: 10, at: leader)
        let membership = leader.look { $0.status().membership }
        try leader.disk.compact(upTo: LogIndex(10), membership: membership)
        try pass(ticks: 3)
        #expect(holder.disk.all == kept)
    }
}
