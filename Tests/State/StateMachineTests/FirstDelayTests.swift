import Bytes
import LogCommands
import StateMachine
import Testing

/// A cluster with another one's data granted the locks that the other had granted since.
extension SurvivorTests {
    @Test(arguments: [ClusterLevel.fourteen, .fifteen])
    func `only another cluster's snapshot raises the index to the clock`(level: ClusterLevel) throws
    {
        let state = try Self.cluster("own", level: level)
        try restore(try save(state), into: state)
        #expect(state.machine.summary.clientIndex == state.index)
        try restore(try save(try Self.cluster("other", level: level)), into: state)
        let wanted = level == .fourteen ? UInt64(state.time) * 1_000 : 3_277_440_000_000
        #expect(state.machine.summary.clientIndex == wanted)
    }

    @Test func `a new index is short, and rises with the time of the restore`() {
        for last: UInt64 in [0, 40, 1 << 40, 1_000 << 32, 20_000 << 32] {
            let index = RestoredIndex.first(above: last, now: Self.now)
            #expect(index > last + 1_000_000 && index < RestoredIndex.tooLong)
            #expect(RestoredIndex.first(above: last, now: Self.now + 1) > index)
        }
        for now in [Int64.min, 0, .max] {
            #expect(RestoredIndex.first(above: 1 << 60, now: now) > 1 << 60)
        }
    }

    @Test func `the index does not fall when the clock passes a state that was ahead`() {
        let last: UInt64 = 3_300_000_000_000
        let indexes = (0..<100).map {
            RestoredIndex.first(
                above: last,
                of: .saved(at: Self.now),
                now: Self.now + 1 + $0 * 86_400_000
            )
        }
        let child = RestoredIndex.first(
            above: indexes[0] + 50,
            of: .saved(at: Self.now + 5),
            now: Self.now + 9
        )
        #expect(
            RestoredIndex.first(above: last, of: .saved(at: Self.now), now: Self.now + 10) > child
        )
        #expect(zip(indexes, indexes.dropFirst()).allSatisfy(<))
    }

    @Test func `level 14 gets no snapshot that would lengthen its index`() throws {
        let state = try Self.cluster("own", level: .fourteen)
        for id: ByteString in ["own", "other"] {
            let saved = try Self.cluster(id, level: .fourteen)
            var source = try RestoreSource(saved.environment, saved.tables, scope: .everything)
            try state.read { try source.decide(by: $0, now: Self.now) }
            #expect((source.report.refusal?.contains("16 digits") == true) == (id == "other"))
        }
    }

    private func beginNewCluster(delaysLocks: Bool) throws {
        try live.machine.forgetMembers()
        try live.machine.markRestored(delaysLocks: delaysLocks)
        live.time += 3_600_000
    }

    private func recordCluster() throws {
        let member = RecordCluster.Member(node: 1, name: "n1", address: "h:1", directoryID: "e")
        try live.apply(.recordCluster(RecordCluster(level: .three, id: "new", members: [member])))
    }

    /// Whether a new key and a new ephemeral znode are granted.
    private func grants(_ name: String) throws -> [Bool] {
        let created = try live.create("/\(name)", flags: 1, session: Self.first)
        let isLocked = try live.key(.lock, name, session: "a") == .key(true)
        let granted = [isLocked, created != .failed(.connectionLoss)]
        let left = try live.read { [time = live.time] in
            try $0.firstDelayRemainder(steadyMilliseconds: time, wallMilliseconds: time)
        }
        #expect([left.keySeconds == 0, left.znodeSeconds == 0] == granted, "as front ends say")
        return granted
    }

    @Test func `a restored cluster grants no lock in its first minute`() throws {
        try live.openConsulSession("a")
        try live.openSession(Self.first)
        try beginNewCluster(delaysLocks: true)
        #expect(try grants("early") == [false, false])
        try recordCluster()
        let saved = try save(live)
        live.time += 59_999
        #expect(try grants("late") == [false, false])
        #expect(try live.create("/lasting").error == nil)
        live.time += 1
        try restore(saved)
        #expect(try grants("due") == [true, true])
        try beginNewCluster(delaysLocks: true)
        try beginNewCluster(delaysLocks: false)
        #expect(try grants("asked") == [true, true])
    }

    @Test(arguments: [RestoreScope.everything, .consul, .zooKeeper])
    func `another cluster's snapshot delays its kinds of lock for a minute`(scope: RestoreScope)
        throws
    {
        try live.openConsulSession("a")
        try live.openSession(Self.first)
        try restore(try save(live))
        #expect(try grants("own") == [true, true])
        try restore(try save(try Self.cluster("other"), scope: scope))
        #expect(try live.read { try $0.stampMin } == (scope.hasConsulData ? live.time : nil))
        live.time += 59_999
        #expect(try grants("early") == [!scope.hasConsulData, !scope.hasZnodes])
        live.time += 1
        #expect(try grants("due") == [true, true])
        for delays in [true, false] {
            try restore(try save(try Self.cluster("other"), scope: scope, delaysLocks: delays))
        }
        #expect(try grants("asked") == [true, true])
    }

    @Test(arguments: [ClusterLevel.twelve, .thirteen, .fourteen])
    func `the server can tell when a level would not protect the holders`(level: ClusterLevel)
        throws
    {
        let state = try Self.cluster("own", level: level)
        func endangers(_ id: ByteString) throws -> Bool {
            let saved = try Self.cluster(id, level: level)
            let source = try RestoreSource(saved.environment, saved.tables, scope: .everything)
            return try state.read { try source.endangersHolders(in: $0) }
        }
        #expect(try [endangers("own"), endangers("other")] == [false, level < .fourteen])
        try state.openConsulSession("a")
        try state.key(.lock, "held", session: "a")
        #expect(try endangers("own") == (level < .thirteen))
    }

    @Test func `a snapshot of one kind of data does not end the delay of the other`() throws {
        try live.openConsulSession("a")
        try live.openSession(Self.first)
        try restore(try save(try Self.cluster("other"), scope: .consul))
        live.time += 30_000
        try restore(try save(try Self.cluster("other"), scope: .zooKeeper))
        #expect(try grants("early") == [false, false])
        live.time += 30_000
        #expect(try grants("later") == [true, false])
    }

    @Test func `a new cluster's state can be rid of all sessions`() throws {
        for number in Int64(1)...1_001 {
            try live.openSession(SessionID(number))
            try live.openConsulSession(ByteString("s\(number)"))
        }
        #expect(try live.key(.lock, "held", session: "s1") == .key(true))
        #expect(try live.create("/held", flags: 1, session: Self.first).error == nil)
        try live.machine.endAllSessions()
        #expect(try sessions().isEmpty && live.entry("held")?.session == "")
        #expect(live.machine.summary.zooKeeperSessionCount == 0)
        #expect(try live.stat("/held") == nil)
    }
}
