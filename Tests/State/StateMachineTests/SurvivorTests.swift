import Bytes
import ConsulACL
import LogCommands
import StateMachine
import Testing

/// A restore gave held locks to second holders, and made revoked tokens work again.
@Suite struct SurvivorTests {
    let live: StateFixture
    static let long = String(repeating: "x", count: 5_000)
    static let (first, second) = (SessionID(1), SessionID(2))

    init() throws { live = try Self.cluster("own") }

    static func cluster(_ id: ByteString, level: ClusterLevel = .newest) throws -> StateFixture {
        let state = try StateFixture()
        try state.machine.raiseLevel(to: level)
        (state.index, state.headerLevel) = (state.machine.summary.appliedIndex, level)
        let member = RecordCluster.Member(node: 1, name: "n1", address: "h:1", directoryID: "d")
        try state.apply(.recordCluster(RecordCluster(level: level, id: id, members: [member])))
        try state.register("n1")
        return state
    }

    /// A snapshot, and how its user wants it restored.
    struct Saved {
        let state: StateFixture
        let scope: RestoreScope
        let revivesTokens: Bool
        let delaysLocks: Bool
        var lists: ListChoice?
    }

    /// The date of all decisions: 2027-01-15.
    static let now: Int64 = 1_800_000_000_000

    func save(
        _ state: StateFixture,
        scope: RestoreScope = .everything,
        revivesTokens: Bool = false,
        delaysLocks: Bool = true
    ) throws -> Saved {
        Saved(
            state: try StateFixture(copying: state),
            scope: scope,
            revivesTokens: revivesTokens,
            delaysLocks: delaysLocks
        )
    }

    /// What a server would propose now, and what it would report.
    func decide(_ saved: Saved, by other: StateFixture? = nil) throws
        -> (steps: [RestoreCommand.Step], report: RestoreReport)
    {
        let (state, copy) = (other ?? live, try StateFixture(copying: saved.state))
        defer { extendLifetime(copy) }
        let savedLevel = copy.machine.summary.level
        try copy.machine.raiseLevel(to: state.machine.summary.level)
        var source = try RestoreSource(copy.environment, copy.tables, scope: saved.scope)
        (source.revivesTokens, source.delaysLocks) = (saved.revivesTokens, saved.delaysLocks)
        (source.lists, source.savedLevel) = (saved.lists, savedLevel)
        // The logs of older levels have the rows as the snapshot had them.
        if source.summary.level >= .fifteen {
            try state.read { try source.decide(by: $0, now: Self.now) }
        }
        var steps = [source.beginning]
        while let rows = try source.nextPiece() {
            steps.append(.stage(number: UInt64(steps.count - 1), rows: rows))
        }
        return (steps + [.finish(pieceCount: UInt64(steps.count - 1))], source.report)
    }

    /// - Returns: the lines of the report.
    @discardableResult
    func restore(_ saved: Saved, into other: StateFixture? = nil, as header: CommandHeader? = nil)
        throws -> [String]
    {
        let state = other ?? live
        let (steps, report) = try decide(saved, by: state)
        try #require(report.refusal == nil)
        let id = state.index
        let outcomes = try steps.map {
            try state.apply(.restore(RestoreCommand(id: id, $0)), header)
        }
        #expect(outcomes.last == .restore(.restored(index: state.machine.summary.clientIndex)))
        try expectNoFlaw(in: state)
        return report.lines
    }

    func expectNoFlaw(in state: StateFixture) throws {
        var flaws: [StateFlaw] = []
        try state.read { view in
            var check = ReferenceCheck(view) {
                flaws.append($0)
                return true
            }
            try check.run()
        }
        #expect(flaws.isEmpty)
    }

    // MARK: Consul's locks

    func sessions() throws -> [ByteString] {
        try live.read { try $0.consulSessions().map(\.definition.id) }
    }

    @Test(arguments: ["lock", long])
    func `a holder keeps a key that the snapshot gives to an earlier one`(_ name: String) throws {
        for id: ByteString in ["a", "b", "c"] { try live.openConsulSession(id) }
        try live.key(.lock, name, Self.long, session: "a")
        let saved = try save(live)
        try live.key(.unlock, name, session: "a")
        for key in [name, name + "2"] { try live.key(.lock, key, "b" + name, session: "b") }
        let held = try [name, name + "2"].map(live.entry)
        try restore(saved)
        #expect(try [name, name + "2"].map(live.entry) == held)
        #expect(try live.key(.lock, name, session: "c") == .key(false))
        #expect(try live.key(.unlock, name, session: "b") == .key(true))
        #expect(try live.key(.lock, name, session: "c") == .key(true))
    }

    @Test(arguments: [ClusterLevel.twelve, .thirteen])
    func `from level 13 on a newer session survives`(level: ClusterLevel) throws {
        let state = try Self.cluster("own", level: level)
        let saved = try save(state)
        try state.openConsulSession("a")
        try state.openSession()
        let session = try state.read { try $0.consulSession("a") }
        try restore(saved, into: state)
        #expect(try state.read { try $0.consulSession("a") } == (level == .twelve ? nil : session))
        #expect(state.machine.summary.zooKeeperSessionCount == (level == .twelve ? 0 : 1))
    }

    @Test func `a lock that was given up is free, and an ended session does not return`() throws {
        try live.openConsulSession("alive")
        try live.openConsulSession("ended", lockDelayNanoseconds: 0)
        try live.openConsulSession("deleting", behavior: .delete)
        for id in ["alive", "ended", "deleting"] {
            try live.key(.lock, id, "old", session: ByteString(id))
        }
        let saved = try save(live)
        try live.key(.unlock, "alive", "new", session: "alive")
        for id: ByteString in ["ended", "deleting"] {
            try live.apply(.destroyConsulSession(DestroyConsulSession(id: id)))
        }
        try restore(saved)
        #expect(try sessions() == ["alive"] && live.tree("").keys == ["alive", "ended"])
        #expect(try live.entry("alive")?.value == Array("old".utf8))
        try live.openConsulSession("next")
        for key in ["alive", "ended"] {
            #expect(try live.key(.lock, key, session: "next") == .key(true))
        }
    }

    @Test(arguments: [false, true])
    func `another cluster's session ends, or takes no key that is held here`(ends: Bool) throws {
        let other = try Self.cluster("other")
        try other.openConsulSession("moved")
        for key in ["both", "theirs"] { try other.key(.lock, key, session: "moved") }
        try live.openConsulSession("own")
        try live.key(.lock, "both", session: "own")
        try restore(try save(other, delaysLocks: ends))
        let holders = try ["both", "theirs"].map { try live.entry($0)?.session }
        #expect(holders == ["own", ends ? "" : "moved"])
        #expect(try sessions().contains("moved") != ends)
        #expect(try live.key(.lock, "both", session: "own") == .key(true))
    }

    @Test(arguments: [(0, 15_000), (40_000, 40_000), (3_600_000, 60_000)] as [(Int64, Int64)])
    func `the successor of a session without a node waits for its delay or TTL`(
        ttl: Int64,
        wait: Int64
    ) throws {
        try live.openConsulSession("next")
        let saved = try save(live)
        try live.register("new")
        let session = SessionDefinition(id: "a", node: "new", ttlMilliseconds: ttl)
        try live.apply(.createConsulSession(CreateConsulSession(session)))
        try live.key(.lock, "lock", session: "a")
        try restore(saved)
        #expect(try sessions() == ["next"] && live.entry("lock")?.session == "")
        live.time += wait - 1
        #expect(try live.key(.lock, "lock", session: "next") == .key(false))
        live.time += 1
        #expect(try live.key(.lock, "lock", session: "next") == .key(true))
    }

    @Test(arguments: [0xE0F6_9A2B_AA41_4DE0, 0] as [UInt64])
    func `a semaphore keeps its list of holders`(flags: UInt64) throws {
        try live.key(.set, "pool/.lock", "nobody", flags: flags)
        let saved = try save(live)
        try live.openConsulSession("a")
        try live.key(.lock, "pool/a", flags: flags, session: "a")
        try live.key(.set, "pool/.lock", "a", flags: flags)
        let list = try live.entry("pool/.lock")
        try restore(saved)
        #expect(try live.entry("pool/.lock") == list)
    }

    // MARK: Ephemeral znodes

    @Test(arguments: ["locks", long])
    func `an ephemeral znode stays with its ancestors and access list`(_ name: String) throws {
        let saved = try save(live)
        let user = Identity(scheme: "digest", id: "user:hash")
        let closed = [ACLEntry(permissions: .all, identity: user)]
        let path = "/\(name)/db/holder"
        try live.openSession(Self.first)
        try live.create("/\(name)")
        try live.create("/\(name)/other")
        try live.create("/\(name)/db", flags: 4, request: .container)
        try live.create(path, name, flags: 1, acl: closed, session: Self.first)
        let stat = try live.stat(path)
        try restore(saved)
        #expect(try live.stat(path) == stat && live.data(path) == Array(name.utf8))
        #expect(try live.children("/\(name)") == ["db"])
        #expect(try live.setData(path, "") == .failed(.noAuth))
        #expect(try live.setData(path, "", as: [user]) != .failed(.noAuth))
        try live.znode(.closeSession(CloseSession()), session: Self.first)
        #expect(try live.znode(.deleteContainer(path: ByteString("/\(name)/db"))) == .deleted)
    }

    @Test func `a new candidate queues behind the holder, and no former one before it`() throws {
        try live.create("/lock")
        for id in [Self.first, Self.second] {
            try live.openSession(id)
            try live.create("/lock/n-", flags: 3, session: id)
        }
        let saved = try save(live)
        try live.delete("/lock/n-0000000000")
        try live.znode(.closeSession(CloseSession()), session: Self.second)
        try live.create("/lock/n-", flags: 2)
        try live.create("/lock/n-", flags: 3, session: Self.first)
        try restore(saved)
        #expect(live.machine.summary.zooKeeperSessionCount == 1)
        try live.create("/lock/n-", flags: 2)
        #expect(try live.children("/lock") == ["n-0000000003", "n-0000000004"])
    }

    @Test func `an ephemeral znode that both have leaves its parent's stat alone`() throws {
        try live.openSession(Self.first)
        try live.create("/ids")
        try live.create("/ids/1", flags: 1, session: Self.first)
        let stat = try live.stat("/ids")
        try restore(try save(live))
        #expect(try live.stat("/ids") == stat)
    }

    @Test func `a living znode replaces whatever has its path, except a subtree`() throws {
        let other = try Self.cluster("other")
        try other.openSession(Self.second)
        for path in ["/ephemeral", "/parent", "/theirs"] {
            try other.create(path, flags: 1, session: Self.second)
        }
        for path in ["/leaf", "/tree", "/tree/child"] { try other.create(path) }
        try live.openSession(Self.first)
        try live.create("/parent")
        let paths = ["/ephemeral", "/leaf", "/parent/child", "/tree"]
        for path in paths { try live.create(path, flags: 1, session: Self.first) }
        try restore(try save(other, delaysLocks: false))
        let owners = try (paths + ["/theirs"]).map { try live.stat($0)?.ephemeralOwner }
        #expect(owners == [1, 1, 1, 0, 2])
    }

    @Test(arguments: [ClusterLevel.thirteen, .fourteen])
    func `from level 14 on the owner of a znode that gives way is told`(level: ClusterLevel) throws
    {
        let state = try Self.cluster("own", level: level)
        for path in ["/tree", "/tree/child"] { try state.create(path) }
        let saved = try save(state)
        for path in ["/tree/child", "/tree"] { try state.delete(path) }
        for id in [Self.first, Self.second] { try state.openSession(id) }
        for path in ["/tree", "/other"] { try state.create(path, flags: 1, session: Self.first) }
        try state.create("/kept", flags: 1, session: Self.second)
        let password = try #require(try state.read { try $0.zooKeeperSession(Self.first) }).password
        try restore(saved, into: state)
        let attach = Command.attachSession(.init(timeoutMilliseconds: 9_000, password: password))
        let refusals = try [Self.first, Self.second].map {
            try state.znode(attach, session: $0) == .sessionRefused
        }
        #expect(refusals == [level == .fourteen, false])
        #expect(try state.stat("/other")?.ephemeralOwner == 1)
    }

    @Test func `a quota counts the znodes that stay`() throws {
        let quota = "/zookeeper/quota/q"
        for path in ["/q", quota, quota + "/zookeeper_limits", quota + "/zookeeper_stats"] {
            try live.create(path)
        }
        try live.openSession(Self.first)
        try live.create("/q/both", "1", flags: 1, session: Self.first)
        let saved = try save(live)
        try live.create("/q/new", "23", flags: 1, session: Self.first)
        try restore(saved)
        #expect(try live.data(quota + "/zookeeper_stats") == Array("count=3,bytes=3".utf8))
    }

    // MARK: Tokens

    func create(
        _ secret: ByteString,
        accessor: ByteString? = nil,
        policy: ByteString? = nil,
        in state: StateFixture
    ) throws {
        let token = TokenDefinition(
            accessor: accessor ?? ByteString("of-\(secret)"),
            secret: secret
        )
        var write = WriteToken(token, isNew: true)
        write.policies = policy.map { [.id($0)] } ?? []
        try state.apply(.acl(.writeToken(write)))
    }

    func revoke(_ secret: ByteString, in state: StateFixture) throws {
        try state.apply(.deleteToken(DeleteToken(accessor: ByteString("of-\(secret)"))))
    }

    func secrets(in state: StateFixture) throws -> [ByteString] {
        try state.read { try $0.tokens.map(\.definition.secret).sorted() }
    }

    @Test(arguments: [false, true])
    func `a deleted token returns only on request`(revivesTokens: Bool) throws {
        for secret: ByteString in ["kept", "leaked"] { try create(secret, in: live) }
        let saved = try save(live, revivesTokens: revivesTokens)
        try revoke("leaked", in: live)
        for _ in 0..<2 {
            try restore(saved)
            #expect(try secrets(in: live) == (revivesTokens ? ["kept", "leaked"] : ["kept"]))
        }
    }

    @Test func `a token that only a wrong restore removed returns, and a revoked one does not`()
        throws
    {
        let other = try Self.cluster("other")
        for secret: ByteString in ["kept", "leaked"] { try create(secret, in: live) }
        try create("leaked", in: other)
        let right = try save(live)
        try revoke("leaked", in: live)
        try restore(try save(other))
        #expect(try secrets(in: live) == [])
        try restore(right)
        #expect(try secrets(in: live) == ["kept"])
    }

    @Test func `a token stays deleted although its secret is not remembered`() throws {
        let (state, saved) = (
            try Self.cluster("own", level: .eleven), try Self.cluster("own", level: .eleven)
        )
        for one in [state, saved] { try create("leaked", in: one) }
        try revoke("leaked", in: state)
        for one in [state, saved] { try one.machine.raiseLevel(to: .newest) }
        state.index = state.machine.summary.appliedIndex
        try restore(try save(saved), into: state)
        #expect(try secrets(in: state) == [])
    }

    @Test func `below level 13 the server can count the tokens that would return`() throws {
        let (state, saved) = (
            try Self.cluster("own", level: .twelve), try Self.cluster("own", level: .twelve)
        )
        for one in [state, saved] {
            for secret: ByteString in ["kept", "leaked"] { try create(secret, in: one) }
        }
        let source = try RestoreSource(saved.environment, saved.tables, scope: .everything)
        #expect(try state.read { try source.countRevocations(in: $0, at: 0) } == 0)
        try revoke("leaked", in: state)
        #expect(try state.read { try source.countRevocations(in: $0, at: 0) } == 1)
    }

    func setPolicy(_ id: ByteString, _ rules: [AccessRule], in state: StateFixture) throws {
        let policy = PolicyDefinition(id: id, name: "admins", text: "", rules: rules)
        try state.apply(.acl(.setPolicy(policy, isNew: true)))
    }
}
