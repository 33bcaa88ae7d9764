import Testing

@testable import Raft

/// Whom a leader asks to confirm a read, and who counts.
@Suite struct ReadTests {
    /// A cluster that node 1 leads. Messages are delivered only as a test says.
    private final class Scene {
        let cluster = Cluster(limits: RaftLimits())
        private(set) var served: [UInt64] = []

        init(voters: ClosedRange<UInt64>, learners: [UInt64] = [], isSettled: Bool = true) throws {
            let membership = Membership(
                voters: voters.map { NodeID($0) },
                learners: learners.map { NodeID($0) }
            )
            for node in membership.members { try cluster.add(node, membership: membership) }
            cluster.onRead = { [unowned self] _, read in
                if read.index != nil { served.append(read.id.rawValue) }
            }
            try node(1).change { $0.campaign() }
            if isSettled { try cluster.settle() }
        }

        func node(_ number: UInt64) throws -> Member {
            try #require(cluster.member(NodeID(number)))
        }

        func process() throws {
            for member in cluster.members { while try cluster.process(member) {} }
        }

        func deliver(from: UInt64, to: UInt64) throws {
            func isChosen(_ message: Message) -> Bool {
                message.from == NodeID(from) && message.to == NodeID(to)
            }
            let chosen = cluster.wire.filter(isChosen)
            cluster.wire.removeAll(where: isChosen)
            for message in chosen { try cluster.deliver(message) }
            try process()
        }

        /// Delivers the leader's messages to a follower, and its responses.
        func exchange(with follower: UInt64) throws {
            try deliver(from: 1, to: follower)
            try deliver(from: follower, to: 1)
        }

        /// Begins a read, and lets its request reach the leader.
        func read(_ id: UInt64, at number: UInt64) throws {
            try node(number).change { node throws(RaftError) in try node.read(ReadID(id)) }
            try process()
            try deliver(from: number, to: 1)
        }

        func tick() throws {
            try node(1).change { $0.tick() }
            try process()
        }

        /// The receivers of the heartbeats that are on their way.
        var asked: [UInt64] {
            cluster.wire.compactMap { if case .heartbeat = $0.body { $0.to.rawValue } else { nil } }
        }

        /// The followers' reads for which an index is on its way.
        var answered: [UInt64] {
            cluster.wire.compactMap {
                if case .readResponse(let id, .some) = $0.body { id.rawValue } else { nil }
            }
        }
    }

    @Test(
        arguments: [(1, []), (2, [2]), (3, [2]), (4, [2, 3]), (5, [2, 3])] as [(UInt64, [UInt64])]
    )
    func `a leader asks as many voters as it needs`(voters: UInt64, asked: [UInt64]) throws {
        let scene = try Scene(voters: 1...voters, learners: [9])
        try scene.read(7, at: 1)
        #expect(scene.asked == asked)
        for follower in asked {
            #expect(scene.served.isEmpty)
            try scene.exchange(with: follower)
        }
        #expect(scene.served == [7])
    }

    @Test func `the others are asked if a voter is late, and the promptest from then on`() throws {
        let scene = try Scene(voters: 1...3)
        try scene.read(7, at: 1)
        try scene.tick()
        try scene.exchange(with: 3)
        #expect(scene.served == [7])
        try scene.exchange(with: 2)
        try scene.read(8, at: 1)
        #expect(scene.asked == [3])
    }

    @Test func `a broken connection makes the leader ask another voter at once`() throws {
        let scene = try Scene(voters: 1...3)
        try scene.read(7, at: 1)
        try scene.node(1).change { $0.unreachable(NodeID(2)) }
        try scene.process()
        try scene.exchange(with: 3)
        #expect(scene.served == [7])
    }

    @Test func `a follower's request confirms its own read and no other`() throws {
        let scene = try Scene(voters: 1...3)
        try scene.read(7, at: 1)
        try scene.read(8, at: 3)
        #expect(scene.answered == [8] && scene.served.isEmpty)
    }

    @Test func `a follower of five counts once, and only for itself`() throws {
        let scene = try Scene(voters: 1...5)
        try scene.read(7, at: 2)
        #expect(scene.asked == [3])
        try scene.read(8, at: 1)
        try scene.tick()
        try scene.exchange(with: 2)
        #expect(scene.answered.isEmpty && scene.served.isEmpty)
        try scene.exchange(with: 4)
        #expect(scene.answered == [7] && scene.served == [8])
    }

    @Test func `a learner's request confirms nothing`() throws {
        let scene = try Scene(voters: 1...3, learners: [9])
        try scene.read(7, at: 9)
        #expect(scene.answered.isEmpty)
        try scene.exchange(with: 2)
        #expect(scene.answered == [7])
    }

    @Test func `a request of an earlier term confirms nothing`() throws {
        let scene = try Scene(voters: 1...3)
        let body = Message.Body.readRequest(ReadID(7))
        try scene.cluster.deliver(Message(from: NodeID(3), to: NodeID(1), term: .zero, body: body))
        try scene.process()
        #expect(scene.answered.isEmpty && scene.asked == [2])
    }

    @Test(arguments: [(2, 4), (4, 2)] as [(UInt64, UInt64)])
    func `a joint membership needs both halves`(reader: UInt64, other: UInt64) throws {
        let scene = try Scene(voters: 1...3, learners: [4, 5])
        let changes: [MembershipChange] = [
            .promote(NodeID(4)), .promote(NodeID(5)), .remove(NodeID(2)), .remove(NodeID(3)),
        ]
        _ = try scene.node(1).change { node throws(RaftError) in try node.propose(changes) }
        try scene.read(7, at: reader)
        try scene.tick()
        #expect(scene.answered.isEmpty)
        try scene.exchange(with: other)
        #expect(scene.answered == [7])
    }

    @Test func `a follower's read waits for the first commit of the term`() throws {
        let scene = try Scene(voters: 1...3, isSettled: false)
        let (leader, follower) = (try scene.node(1), try scene.node(2))
        for _ in 0..<5 where follower.look({ $0.status().leader }) == nil {
            try scene.process()
            for member in [leader, follower] { _ = scene.cluster.store(member) }
            try scene.process()
            try scene.exchange(with: 2)
        }
        try #require(follower.look { $0.status().leader } == NodeID(1))
        try scene.read(7, at: 2)
        #expect(scene.answered.isEmpty)
        try scene.cluster.settle()
        #expect(scene.served == [7])
    }

    @Test func `a deposed leader serves no read, whoever asks it`() throws {
        let scene = try Scene(voters: 1...5)
        for node: UInt64 in 3...5 {
            for old: UInt64 in 1...2 { scene.cluster.cut(NodeID(old), NodeID(node)) }
            try scene.node(node).change { $0.leaderDied(NodeID(1)) }
        }
        try scene.node(3).change { $0.campaign() }
        try scene.cluster.settle()
        try #require(scene.node(3).look { $0.status().role } == .leader)
        try scene.read(7, at: 1)
        try scene.read(8, at: 2)
        try scene.tick()
        try scene.cluster.settle()
        #expect(scene.served.isEmpty)
    }
}
