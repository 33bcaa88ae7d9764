import Clocks
import LogCommands
import Raft
import RaftStore
import SeededRandom
import StateMachine
import Testing
import TimeLiterals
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
        private(set) var sent: [Message] = []
        private(set) var storageEvents: [StorageEvent] = []
        private(set) var removals: [NodeID] = []

        var peers: Surroundings { self }

        func send(_ messages: [Message]) { sent += messages }
        func send(_ requests: ForwardedRequests, to leader: NodeID) {}
        func send(_ responses: [ForwardResponse], to peer: NodeID) {}
        func flush(to peer: NodeID) {}
        func send(_ report: DigestReport, to leader: NodeID) {}
        func send(_ reply: DigestReply, to member: NodeID) {}
        func send(_ health: MemberHealth, to peer: NodeID) {}
        func flushHealth(to peer: NodeID) {}
        func stream(_ transfer: SnapshotTransfer) {}

        func submit(_ task: ApplyTask, of consensus: borrowing Consensus) { tasks.append(task) }
        func tellStorage(_ event: StorageEvent) { storageEvents.append(event) }
        func steer(_ consensus: inout Consensus, now: MonotonicTime) {}
        func servers(_ membership: Membership) -> [ReplicaStatus.Server] { [] }
        func address(of node: NodeID?) -> String { "" }
        func membersChanged(_ records: [MemberRecord]) {}
        func levelChanged(_ level: ClusterLevel) {}
        func ticked(_ consensus: borrowing Consensus, next: MonotonicTime) {
            ticks.append(next.millisecondsSinceBoot)
        }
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
            try driver.turn(now: MonotonicTime(now), wall: WallTime(now), surroundings)
        }

        /// Stores the write and all that follow it.
        func store(_ first: LogWrite?) throws {
            var write = first
            while let due = write { write = try storeOnly(due) }
        }

        /// - Returns: the next write.
        func storeOnly(_ write: LogWrite) throws -> LogWrite? {
            try log.write(write)
            return try driver.finish(write, error: nil, surroundings)
        }

        /// - Returns: the next write.
        func keepUp(wait: any DiskWait) throws -> LogWrite? {
            guard let upkeep = driver.consensus.beginUpkeep() else { return nil }
            try log.perform(upkeep, wait: wait)
            return try driver.finish(upkeep, error: nil, surroundings)
        }

        func takeSnapshot() -> SnapshotManifest {
            let manifest = SnapshotManifest(
                index: log.contents.last,
                term: log.hardState.term,
                membership: log.contents.memberships[0],
                byteCount: 1,
                sha256: [UInt8](repeating: 0, count: 32),
                formatVersion: 2
            )
            inbox.post(.snapshotTaken(manifest))
            return manifest
        }

        func propose(tag: UInt32, byteCount: Int = 64) {
            let origin = Origin(loop: 0, slot: ClientSlot(rawValue: 0), generation: 0, tag: tag)
            let payload = [UInt8](repeating: 1, count: byteCount)
            var requests = LoopRequests()
            requests.proposals = [PendingProposal(payload: payload, origin: origin)]
            inbox.post(.requests(requests))
        }

        /// A peer sends this in term 1.
        func receive(_ body: Message.Body, from peer: UInt64 = 2, at now: Int64) throws {
            inbox.post(
                .messages([Message(from: NodeID(peer), to: NodeID(1), term: Term(1), body: body)])
            )
            try store(try turn(at: now))
        }

        /// Wins term 1, and has that confirmed as of time 50.
        func lead(with peers: [UInt64] = [2]) throws {
            func receiveFromAll(_ body: Message.Body, at now: Int64) throws {
                for peer in peers { try receive(body, from: peer, at: now) }
            }
            driver.consensus.node.campaign()
            for isPreVote in [true, false] {
                let vote = Message.VoteResponse(isPreVote: isPreVote, vote: .granted)
                try receiveFromAll(.voteResponse(vote), at: 0)
            }
            try receiveFromAll(.appendResponse(.accepted(match: log.contents.last)), at: 50)
            try receiveFromAll(.heartbeatResponse(round: 1), at: 60)
        }

        /// Whether node 2's read is answered without a round of heartbeats.
        func answers(_ read: ReadID, at now: Int64) throws -> Bool {
            try receive(.readRequest(read), at: now)
            return hasAnswered(read)
        }

        func hasAnswered(_ read: ReadID) -> Bool {
            surroundings.sent.contains { $0.body == .readResponse(read, index: log.contents.last) }
        }

        /// The loop's events since the last call.
        func events() -> [String] {
            loop.drain(upTo: 0).map { event in
                switch event.body {
                case .refused(let origins, let refusal): "\(refusal) \(origins.map(\.tag))"
                case .waited: "waited"
                case .stoppedServing: "stoppedServing"
                case .delivery, .barrier, .replaced, .moved, .opened, .readPoint: "other"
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

    @Test(arguments: [false, true], [false, true])
    func `storage is told of new members and of a new level`(hasMembers: Bool, hasLevel: Bool)
        throws
    {
        let node = try Node(voters: 1...3)
        var report = ApplyReport(applied: .zero)
        (report.members, report.level) = (hasMembers ? [] : nil, hasLevel ? .newest : nil)
        node.inbox.post(.report(report))
        try node.store(try node.turn(at: 0))
        let events = node.surroundings.storageEvents
        #expect(events.contains(.clusterChanged) == (hasMembers || hasLevel))
        #expect(events.contains(.snapshotsRecorded([])))
    }

    @Test func `what comes during a write shares the next one`() throws {
        let node = try Node(voters: 1...1)
        try node.store(try node.turn(at: 0))
        node.propose(tag: 1)
        let first = try #require(try node.turn(at: 1))
        for tag: UInt32 in 2...4 {
            node.propose(tag: tag)
            #expect(try node.turn(at: Int64(tag)) == nil)
            #expect(node.inbox.isEmpty)
        }
        #expect(try node.storeOnly(first)?.entries.count == 3)
    }

    @Test(arguments: [(64, 10), (640 << 10, 20)])
    func `ticks go on during a write, until it has taken too long for its size`(
        byteCount: Int,
        tickCount: Int
    ) throws {
        let node = try Node(voters: 1...1)
        try node.store(try node.turn(at: 0))
        node.propose(tag: 1, byteCount: byteCount)
        #expect(try node.turn(at: 1) != nil)
        for tick: Int64 in 1...100 { #expect(try node.turn(at: tick * 50) == nil) }
        #expect(node.surroundings.ticks.count == 1 + tickCount)
    }

    @Test func `a long write counts for requests as a short gap`() throws {
        var clock = RunningClock()
        clock.advance(to: 1_000)
        clock.beginWrite()
        for time in stride(from: Int64(1_050), through: 9_000, by: 50) {
            clock.advance(to: MonotonicTime(time))
        }
        clock.endWrite()
        clock.advance(to: 9_050)
        #expect(clock.now == 1_050 + ReplicaLimits.gapMilliseconds)
    }

    @Test func `a write whose parts are stored one by one does not count as stalled`() throws {
        let node = try Node(voters: 1...1)
        try node.store(try node.turn(at: 0))
        for tag: UInt32 in 1...4 { node.propose(tag: tag, byteCount: 1_500) }
        let disk = SlowDisk(node)
        try node.log.write(try #require(try node.turn(at: 1)), wait: disk)
        #expect(disk.now >= 1_600 && node.surroundings.ticks.count == 1 + disk.now / 50)
    }

    /// Takes turns while the log waits, as the relief thread does; ten ticks are a stall.
    private final class SlowDisk: DiskWait {
        let node: Node
        var now: Int64 = 0
        var ticksPerWait = 8
        /// What node 2 sends before each tick.
        var response: Message.Body?

        init(_ node: Node) { self.node = node }

        func begin() {
            for _ in 0..<ticksPerWait {
                now += 50
                #expect(throws: Never.self) {
                    if let response { try node.receive(response, at: now) }
                    return try node.turn(at: now)
                }
            }
        }

        func end() {}
    }

    @Test(arguments: [8, 30])
    func `a snapshot is recorded between writes, with ticks unless it hangs`(ticks: Int) throws {
        let node = try Node(voters: 1...1)
        try node.store(try node.turn(at: 0))
        node.propose(tag: 1)
        let write = try node.turn(at: 1)
        let manifest = node.takeSnapshot()
        node.propose(tag: 2)
        #expect(try node.turn(at: 2) == nil)
        #expect(try node.storeOnly(try #require(write)) == nil)
        #expect(node.log.manifests.isEmpty)
        let disk = SlowDisk(node)
        disk.ticksPerWait = ticks
        #expect(try node.keepUp(wait: disk)?.entries.isEmpty == false)
        #expect(node.surroundings.ticks.count == 1 + min(ticks, RaftLimits().storageStallTicks))
        #expect(node.log.manifests == [manifest])
    }

    @Test(arguments: [8, 30])
    func `a leader hands over only if the record of a snapshot hangs`(ticks: Int) throws {
        let node = try Node(voters: 1...3)
        try node.lead()
        _ = node.takeSnapshot()
        try node.store(try node.turn(at: 61))
        let disk = SlowDisk(node)
        (disk.now, disk.ticksPerWait, disk.response) = (61, ticks, .heartbeatResponse(round: 1))
        _ = try node.keepUp(wait: disk)
        #expect(node.surroundings.sent.contains { $0.body == .timeoutNow } == (ticks == 30))
    }

    /// Version 0.24 sets the highest bit of the ID for a default read.
    @Test(arguments: [1, 1 << 63 | 1] as [UInt64])
    func `the read of a follower of three needs no round`(id: UInt64) throws {
        let node = try Node(voters: 1...3)
        try node.lead()
        #expect(try node.answers(ReadID(id), at: 70))
    }

    @Test(arguments: [1, 1 << 63 | 1] as [UInt64])
    func `a follower of five needs a round however recent the last one is`(id: UInt64) throws {
        let node = try Node(voters: 1...5)
        try node.lead(with: [2, 3])
        #expect(try !node.answers(ReadID(id), at: 61))
        try node.receive(.heartbeatResponse(round: 2), from: 3, at: 62)
        #expect(node.hasAnswered(ReadID(id)))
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
