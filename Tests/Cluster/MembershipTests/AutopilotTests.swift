import LogCommands
import Membership
import StateMachine
import Testing

@testable import Raft

@Suite struct AutopilotTests {
    enum Defect: CaseIterable, Sendable {
        case fullDisk, olderDisk, corruption
    }

    /// Member 1 leads three participants. All follow it, and the third has the defect.
    private func scene(voters: [UInt64], _ defect: Defect?) throws -> Autopilot.View {
        let (last, voters) = (LogIndex(9), voters.map { NodeID($0) })
        let others = [NodeID(2), NodeID(3)]
        var peers = others.map { peer($0, isVoter: voters.contains($0), at: last) }
        peers[1].fitness?.hasSpace = defect != .fullDisk
        peers[1].hasForgotten = defect == .olderDisk
        let status = Status(
            id: NodeID(1),
            role: .leader,
            term: Term(1),
            commit: last,
            applied: last,
            last: last,
            durable: last,
            membership: .init(voters: voters, learners: others.filter { !voters.contains($0) }),
            membershipIndex: last,
            hasVoted: true,
            isStorageFailed: false,
            ticksSinceLeader: 0,
            peers: peers
        )
        var ensemble = Ensemble()
        for node: UInt64 in 1...3 {
            let server = try EnsembleServer(id: 0, parsing: "h\(node):1:2")
            var description = MemberDescription(node: node, server: server)
            description.asksForVote = true
            ensemble.apply(.describe(description), at: node)
        }
        var view = Autopilot.View(
            status: status,
            ensemble: ensemble,
            rules: AutopilotRules(.roost),
            tickMilliseconds: 50,
            now: 0
        )
        if defect == .corruption { view.corrupt = [NodeID(3)] }
        return view
    }

    private func peer(_ node: NodeID, isVoter: Bool, at last: LogIndex) -> PeerStatus {
        PeerStatus(
            id: node,
            isVoter: isVoter,
            state: .replicate,
            match: last,
            next: last.next,
            lagCount: 0,
            inflightCount: 0,
            inflightBytes: 0,
            ticksSinceContact: 0,
            isCaughtUp: true,
            takesReports: true,
            fitness: Fitness(hasSpace: true, mayLead: true, entryBytesMax: .max),
            hasForgotten: false
        )
    }

    @Test(arguments: Defect.allCases)
    func `a voter with a defect is unhealthy, so no other may fail`(_ defect: Defect) throws {
        var autopilot = Autopilot()
        autopilot.observe(try scene(voters: [1, 2, 3], nil))
        #expect(autopilot.isHealthy && autopilot.failureTolerance == 1)
        autopilot.observe(try scene(voters: [1, 2, 3], defect))
        #expect(!autopilot.isHealthy && autopilot.failureTolerance == 0)
    }

    /// The member starts with a zoo.cfg that has these other servers.
    private func restart(_ id: Int64, beside others: [Int64], in view: inout Autopilot.View) throws
    {
        let lines = try ([id] + others).map { try EnsembleServer(id: $0, parsing: "h\($0):1:2") }
        var description = MemberDescription(node: UInt64(id), server: lines[0])
        (description.hasID, description.others) = (true, Array(lines.dropFirst()))
        view.ensemble.apply(.describe(description), at: 20)
    }

    @Test func `a server is released when it is dead and in no running voter's file`() throws {
        var view = try scene(voters: [1, 2, 3], nil)
        try restart(3, beside: [1, 2], in: &view)
        try restart(2, beside: [1, 3], in: &view)
        try restart(1, beside: [2], in: &view)
        view.status.peers[1].ticksSinceContact = 200
        #expect(Autopilot().step(in: view) == nil)
        try restart(2, beside: [1], in: &view)
        #expect(Autopilot().step(in: view) == .release(NodeID(3)))
        var (bounded, unfit) = (view, view)
        (bounded.rules.origin, bounded.rules.votersMin) = (.configured, 3)
        #expect(Autopilot().step(in: bounded) == nil)
        unfit.status.peers[0].hasForgotten = true
        #expect(Autopilot().step(in: unfit) == nil)
        view.status.peers[1].ticksSinceContact = 199
        #expect(Autopilot().step(in: view) == nil)
    }

    @Test func `a new disk replaces a voter only if the others are a quorum`() throws {
        var view = try scene(voters: [1, 2, 3], nil)
        let third = NodeID(3)
        #expect(view.vacancy(of: third, isAtItsAddress: true) == .taken)
        view.rules.origin = .consulDefaults
        #expect(view.vacancy(of: third, isAtItsAddress: true) == .pending)
        view.status.peers[1].ticksSinceContact = 200
        #expect(view.vacancy(of: third, isAtItsAddress: true) == .free)
        #expect(view.vacancy(of: third, isAtItsAddress: false) == .taken)
        #expect(view.vacancy(of: NodeID(1), isAtItsAddress: true) == .taken)
        var (silent, full, older) = (view, view, view)
        silent.status.peers[0].ticksSinceContact = 20
        full.status.peers[0].fitness?.hasSpace = false
        older.status.peers[0].hasForgotten = true
        for frail in [silent, full, older] {
            #expect(frail.vacancy(of: third, isAtItsAddress: true) == .taken)
        }
    }

    @Test(arguments: Defect.allCases)
    func `a learner with a defect gets no vote`(_ defect: Defect) throws {
        let (sound, unfit) = (try scene(voters: [1, 2], nil), try scene(voters: [1, 2], defect))
        #expect(Autopilot().step(in: sound) == .change([.promote(NodeID(3))]))
        #expect(Autopilot().step(in: unfit) == nil)
    }

    @Test(arguments: Defect.allCases)
    func `no new quorum depends on a voter with a defect`(_ defect: Defect) throws {
        var view = try scene(voters: [1, 2, 3], defect)
        #expect(view.synced == [1, 2])
        view.ensemble.apply(.setRole(node: 2, isObserver: true), at: 10)
        #expect(Autopilot().step(in: view) == nil)
        view.ensemble.apply(.setRole(node: 2, isObserver: false), at: 11)
        view.ensemble.apply(.setRole(node: 3, isObserver: true), at: 12)
        #expect(Autopilot().step(in: view) == .change([.demote(NodeID(3))]))
    }
}
