import LogCommands
import Raft
import SeededRandom
import StateMachine
import Testing
import Watches

@testable import Replica
@testable import Simulation

/// What the Raft thread does in servers and in the simulator.
@Suite struct ReplicaDriverTests {
    /// Keeps what the driver does.
    private final class Surroundings: ReplicaSurroundings, ReplicaPeers {
        private(set) var tasks: [ApplyTask] = []
        private(set) var entries: [Entry] = []
        private(set) var ticks: [Int64] = []
        private(set) var removals: [NodeID] = []

        var peers: Surroundings { self }

        func send(_ messages: [Message]) {}
        func send(_ requests: ForwardedRequests, to leader: NodeID) {}
        func send(_ responses: [ForwardResponse], to peer: NodeID) {}
        func flush(to peer: NodeID) {}
        func send(_ report: DigestReport, to leader: NodeID) {}
        func send(_ reply: DigestReply, to member: NodeID) {}
        func stream(_ transfer: SnapshotTransfer) {}

        func submit(_ task: ApplyTask, of consensus: borrowing Consensus) { tasks.append(task) }
        func takeSnapshot() {}
        func servers(_ membership: Membership) -> [ReplicaStatus.Server] { [] }
        func address(of node: NodeID?) -> String { "" }
        func membersChanged(_ records: [MemberRecord]) {}
        func levelChanged(_ level: ClusterLevel) {}
        func ticked(_ consensus: borrowing Consensus, next: Int64) { ticks.append(next) }
        func wrote(_ write: LogWrite, isStored: Bool) { entries += write.entries }
        func committed(_ index: LogIndex) {}
        func leadershipChanged(_ change: Leadership, of consensus: borrowing Consensus) {}
        func leasesExpired(_ leases: [Lease]) {}
        func diverged(_ divergence: Divergence?) {}
        func removed(by peer: NodeID) { removals.append(peer) }
        func noticed(_ notice: ReplicaNotice, of consensus: borrowing Consensus) {}
        func ignored(_ error: RaftError) {}
    }

    private final class Node {
        let log: SimulatedLog
        let inbox = Mailbox<ReplicaInput>(wake: {})
        let loop = LoopInbox(wake: {})
        let sharedStatus = SharedStatus(ReplicaStatus(node: NodeID(1), name: "n1"))
        let surroundings = Surroundings()
        private var driver: ReplicaDriver

        init(voters: ClosedRange<UInt64>, divergence: Divergence? = nil) throws {
            let membership = Membership(voters: voters.map { NodeID($0) })
            let log = SimulatedLog(membership: membership, mutant: nil)
            self.log = log
            let consensus = try Consensus(
                id: NodeID(1),
                restored: log.restoredState(applied: .zero),
                log: log,
                limits: ReplicaLimits(),
                raftLimits: RaftLimits(),
                random: SeededGenerator(seed: 1),
                divergence: divergence
            )
            driver = ReplicaDriver(
                consensus,
                inbox: inbox,
                loops: [loop],
                sharedStatus: sharedStatus,
                tickMilliseconds: 50
            )
            driver.consensus.standForElectionIfAlone()
        }

        var isStopping: Bool { driver.isStopping }

        func turn(at now: Int64) throws -> LogWrite? {
            try driver.turn(now: now, wall: now, surroundings)
        }

        /// Stores the write and all that follow it.
        func store(_ first: LogWrite?) throws {
            var write = first
            while let due = write { write = try driver.store(due, surroundings) }
        }

        func propose(tag: UInt32) {
            let origin = Origin(loop: 0, slot: ClientSlot(rawValue: 0), generation: 0, tag: tag)
            let payload = [UInt8](repeating: 1, count: 64)
            var requests = LoopRequests()
            requests.proposals = [PendingProposal(payload: payload, origin: origin)]
            inbox.post(.requests(requests))
        }

        /// The loop's events since the last call.
        func events() -> [String] {
            loop.drain(upTo: 0).map { event in
                switch event.body {
                case .refused(let origins, let refusal): "\(refusal) \(origins.map(\.tag))"
                case .stoppedServing: "stoppedServing"
                case .delivery, .barrier, .replaced, .moved, .opened: "other"
                }
            }
        }
    }

    @Test func `a write is returned, stored by the next call, and then applied`() throws {
        let node = try Node(voters: 1...1)
        try node.store(try node.turn(at: 0))
        let end = node.log.contents.last
        node.propose(tag: 7)
        let write = try node.turn(at: 1)
        #expect(write?.entries.count == 1)
        #expect(node.log.contents.last == end)
        try node.store(write)
        #expect(node.log.contents.last == end.next)
        #expect(node.surroundings.entries.map(\.index) == [end, end.next])
        let tags = node.surroundings.tasks.flatMap { task -> [UInt32] in
            if case .apply(let batch) = task { batch.origins.map(\.origin.tag) } else { [] }
        }
        #expect(tags == [7])
    }

    @Test func `a refused request reaches its loop`() throws {
        let found = Divergence(equalAt: .zero, differsAt: LogIndex(1))
        let node = try Node(voters: 1...3, divergence: found)
        node.propose(tag: 7)
        try node.store(try node.turn(at: 0))
        #expect(node.events() == ["noLeader [7]"])
    }

    @Test func `a tick happens when it is due, and not before`() throws {
        let node = try Node(voters: 1...3)
        for now: Int64 in [1_000, 1_049, 1_050, 1_051, 1_200] {
            try node.store(try node.turn(at: now))
        }
        #expect(node.surroundings.ticks == [1_050, 1_100, 1_250])
    }

    @Test func `a removed node stops serving once, however often it is told`() throws {
        let node = try Node(voters: 1...3)
        for _ in 0..<2 { node.inbox.post(.removed(by: NodeID(2))) }
        try node.store(try node.turn(at: 0))
        #expect(node.sharedStatus.current.isRemoved)
        #expect(node.events() == ["stoppedServing"])
        #expect(node.surroundings.removals == [NodeID(2)])
    }

    @Test func `what came before the stop is still stored`() throws {
        let node = try Node(voters: 1...1)
        try node.store(try node.turn(at: 0))
        let end = node.log.contents.last
        node.propose(tag: 7)
        node.inbox.post(.stop)
        try node.store(try node.turn(at: 1))
        #expect(node.isStopping)
        #expect(node.log.contents.last == end.next)
    }
}
