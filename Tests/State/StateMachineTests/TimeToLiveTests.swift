import Bytes
import LogCommands
import StateMachine
import Testing

extension StateFixture {
    static func atLevelFour() throws -> StateFixture {
        let state = try StateFixture()
        try state.raiseToLevelFour()
        return state
    }

    func raiseToLevelFour() throws {
        for level in [ClusterLevel.two, .three, .four] {
            try apply(.raiseLevel(RaiseLevel(to: level)))
        }
    }

    func referenceFlaws() throws -> [StateFlaw] {
        try read { view in
            var found: [StateFlaw] = []
            var check = ReferenceCheck(copy view) { flaw in
                found.append(flaw)
                return true
            }
            try check.run()
            return found
        }
    }
}

@Suite struct TimeToLiveTests {
    @discardableResult
    private func create(
        _ path: ByteString,
        lifetime: Int64,
        flags: Int32 = 5,
        options: CreateOptions = .allowsTimeToLive,
        in state: StateFixture
    ) throws -> ZnodeOutcome {
        let operation = CreateOperation(
            path: path,
            data: [],
            flags: flags,
            request: .timeToLive(milliseconds: lifetime),
            options: options
        )
        return try state.znode(.createZnode(operation, .none))
    }

    private func due(in state: StateFixture, countMax: Int = 10) throws -> [Command] {
        try state.read { try $0.znodeCleanups(at: state.time, countMax: countMax) }
    }

    @Test func `a TTL needs the option, level 4, and a lifetime of 40 bits`() throws {
        let state = try StateFixture()
        #expect(try create("/t", lifetime: 1, in: state) == .failed(.unimplemented))
        try state.raiseToLevelFour()
        #expect(try create("/t", lifetime: 1, options: [], in: state) == .failed(.unimplemented))
        for lifetime in [0, -1, 1 << 40, Int64.min, .max] {
            #expect(try create("/t", lifetime: lifetime, in: state) == .failed(.badArguments))
        }
        try create("/t", lifetime: 1 << 40 - 1, flags: 6, in: state)
        #expect(try state.stat("/t0000000000")?.ephemeralOwner == 0)
        #expect(state.machine.summary.ephemeralCount == 0)
    }

    @Test(arguments: [1, 461, 462, 470, 600])
    func `a write moves the deadline, also for an expiry that is under way`(length: Int) throws {
        let state = try StateFixture.atLevelFour()
        let path = ByteString("/" + String(repeating: "t", count: length))
        try create(path, lifetime: 100, in: state)
        state.time += 100
        #expect(try due(in: state) == [])
        state.time += 1
        #expect(try due(in: state) == [.expireZnode(path: path)])
        try state.setData(path.text, "new")
        #expect(try state.znode(.expireZnode(path: path)) == .failed(.badVersion))
        #expect(try due(in: state) == [])
        #expect(try state.referenceFlaws() == [])
        state.time += 101
        #expect(try state.znode(.expireZnode(path: path)) == .deleted)
        #expect(try due(in: state) == [])
        #expect(try state.referenceFlaws() == [])
    }

    @Test func `children keep it, and a znode that took its place does not expire`() throws {
        let state = try StateFixture.atLevelFour()
        try create("/t", lifetime: 1, in: state)
        try state.create("/t/child")
        state.time += 2
        #expect(try due(in: state) == [])
        #expect(try state.znode(.expireZnode(path: "/t")) == .failed(.notEmpty))
        try state.delete("/t/child")
        #expect(try due(in: state) == [.expireZnode(path: "/t")])
        try state.delete("/t")
        try state.create("/t")
        state.time += 2
        #expect(try state.znode(.expireZnode(path: "/t")) == .failed(.badVersion))
    }

    @Test func `those that expired first are found first, and none is a session's`() throws {
        let state = try StateFixture.atLevelFour()
        try create("/a", lifetime: 30, in: state)
        try create("/b", lifetime: 20, in: state)
        try create("/c", lifetime: 10, in: state)
        // Of server 255, whose sessions sort behind the deadlines.
        let session = SessionID(Int64(bitPattern: 0xff00_0100_0000_0001))
        try state.openSession(session)
        try state.create("/e", flags: 1, session: session)
        state.time += 50
        let first: [Command] = [.expireZnode(path: "/c"), .expireZnode(path: "/b")]
        #expect(try due(in: state, countMax: 2) == first)
        var ephemerals: [ByteString] = []
        let next = try state.read { view in
            try view.scanEphemerals(of: nil, from: []) { path throws(StateError) in
                ephemerals.append(ByteString(path))
                return .next
            }
        }
        #expect(ephemerals == ["/e"] && next == nil)
        let likeDeadline = SessionID(Int64(bitPattern: 0xff00_0000_0000_0001))
        #expect(try state.openSession(likeDeadline) == .sessionRefused)
    }

    /// A write by HTTP with `cas` passed if its znode had been replaced by one of the same version.
    @Test func `a modify index tells a znode from the one that replaced it`() throws {
        let state = try StateFixture.atLevelFour()
        try state.create("/a")
        let old = WriteConditions(modifyIndex: state.index)
        try state.delete("/a")
        try state.create("/a")
        let new = WriteConditions(modifyIndex: state.index)
        let set = SetDataOperation(path: "/a", data: [1], version: 0, conditions: old)
        #expect(try state.znode(.setData(set, .none)) == .failed(.badVersion))
        var delete = DeleteOperation(path: "/a", version: 0, conditions: old)
        #expect(try state.znode(.deleteZnode(delete, .none)) == .failed(.badVersion))
        delete.conditions = new
        #expect(try state.znode(.deleteZnode(delete, .none)) == .deleted)
    }
}
