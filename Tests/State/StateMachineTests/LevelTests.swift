import Bytes
import LogCommands
import Testing

@testable import StateMachine

/// What an entry does depends on the cluster's level, which an entry raises.
@Suite struct LevelTests {
    private func raise(_ state: StateFixture, to level: ClusterLevel = .two) throws {
        #expect(try state.apply(.raiseLevel(RaiseLevel(to: level))) == .none)
    }

    @Test func `the level rises by one, once, and the digest restarts`() throws {
        let state = try StateFixture()
        try state.key(.set, "a")
        #expect(state.machine.summary.level == .one)
        try raise(state)
        let summary = state.machine.summary
        #expect(summary.level == .two && summary.digestSince == 2)
        try raise(state)
        #expect(state.machine.summary.digestSince == 2)
        #expect(try state.read { try $0.summary } == state.machine.summary)
        let other = try StateFixture()
        try other.key(.set, "b")
        try raise(other)
        #expect(other.machine.summary.digest == summary.digest)
    }

    @Test func `a level that this version does not know is refused, and nothing changes`() throws {
        let state = try StateFixture()
        for number in 2...ClusterLevel.newest.number { try raise(state, to: ClusterLevel(number)) }
        let before = state.machine.summary
        let next = try #require(ClusterLevel.newest.next)
        #expect(throws: StateError.newerLevel(found: next, newest: .newest)) {
            try raise(state, to: next)
        }
        #expect(state.machine.summary == before)
        #expect(throws: StateError.newerLevel(found: .newest, newest: .one)) {
            try Machine(
                environment: state.environment,
                tables: state.tables,
                levelMax: .one
            )
        }
        let text = StateError.newerLevel(found: next, newest: .newest).description
        #expect(text.contains("level \(next)") && text.contains("up to \(ClusterLevel.newest)"))
    }

    @Test(arguments: [(ClusterLevel.four, ["a", "b", "c"]), (.five, ["c", "b"])])
    func `a known directory renames its member from level 5 on`(
        level: ClusterLevel,
        names: [String]
    ) throws {
        let state = try StateFixture()
        for number in 2...level.number { try raise(state, to: ClusterLevel(number)) }
        // The last name is taken.
        let requests: [(ByteString, ByteString)] = [("a", "1"), ("b", "2"), ("c", "1"), ("b", "1")]
        for (name, id) in requests {
            let command = AdmitMember(least: 1, name: name, address: "h:1", directoryID: id)
            try state.apply(.admitMember(command))
        }
        #expect(try state.read { try $0.members }.map { "\($0.name)" } == names)
    }

    @Test func `the marks of a batch begin at the entry that raises the level`() throws {
        let state = try StateFixture()
        let raise = RaiseLevel(to: .two).encode(CommandHeader())
        let entries = (1...UInt64(600)).map {
            CommittedEntry(index: $0, term: 1, payload: $0 == 300 ? raise : [])
        }
        let batch = try state.machine.apply(entries)
        #expect(batch.digestSince == 300 && batch.marks.map(\.index) == [512, 600])
    }

    // MARK: Access lists

    private func lists(_ state: StateFixture) throws -> Int {
        try state.dump().filter { $0.table == "acls" && $0.key.first == UInt8(ascii: "i") }.count
    }

    private func list(_ number: Int) -> [ACLEntry] {
        let other = Identity(scheme: "ip", id: ByteString("10.0.0.\(number)"))
        return [.open, ACLEntry(permissions: .read, identity: other)]
    }

    /// Entries enough for two passes over a few znodes.
    private func pass(_ state: StateFixture) throws {
        for _ in 0..<(6 * Scrubber.interval) { try state.applyPayload([]) }
    }

    @Test func `access lists that no znode uses are deleted from level 2 on`() throws {
        let state = try StateFixture()
        for number in 0..<20 { try state.create("/a\(number)", acl: list(number)) }
        for number in 0..<19 { try state.delete("/a\(number)") }
        try pass(state)
        #expect(try lists(state) == 21, "level 1 keeps them")
        try raise(state)
        try pass(state)
        #expect(try lists(state) == 2)
        #expect(state.machine.summary.aclCount == 2)
        let kept = try #require(try state.read { try $0.znodeItem(Array("/a19".utf8).rawSpan) })
        #expect(kept.acl == list(19))
        try state.create("/new", acl: list(3))
        #expect(state.machine.summary.aclCount == 3 && state.machine.summary.aclNewest == 22)
    }

    @Test func `a list in use survives any number of passes and changes`() throws {
        let state = try StateFixture()
        try raise(state)
        for round in 0..<40 {
            try state.create("/r\(round)", acl: list(round % 7))
            for _ in 0..<97 { try state.applyPayload([]) }
            if round >= 5 { try state.delete("/r\(round - 5)") }
            for live in max(0, round - 4)...round {
                let item = try state.read { try $0.znodeItem(Array("/r\(live)".utf8).rawSpan) }
                #expect(item?.acl == list(live % 7), "round \(round), znode \(live)")
            }
        }
        #expect(try lists(state) <= 8)
    }

    // MARK: Checks

    @Test func `a check without a ServiceID keeps its service's name and tags from level 2 on`()
        throws
    {
        let state = try StateFixture()
        let check = CheckDefinition(node: "n1", id: "c", serviceName: "web", serviceTags: ["a"])
        let register = Command.register(Register(node: NodeDefinition(name: "n1"), checks: [check]))
        try state.consul(register)
        #expect(try state.read { try $0.checks(service: "web") }.isEmpty)
        try raise(state)
        try state.consul(register)
        let found = try state.read { try $0.checks(service: "web") }
        #expect(found.map(\.definition.serviceTags) == [["a"]])
        #expect(state.changes.contains(.check(node: "n1", service: "web", id: "c")))
    }

    @Test func `a critical check says that its TTL expired, once, from level 2 on`() throws {
        let state = try StateFixture()
        let check = CheckDefinition(node: "n1", id: "c", output: "down", ttlMilliseconds: 10_000)
        try state.consul(.register(Register(node: NodeDefinition(name: "n1"), checks: [check])))
        func expire() throws -> ByteString? {
            let command = UpdateCheck(
                node: "n1",
                checkID: "c",
                status: .critical,
                output: "",
                expired: true,
                term: state.term
            )
            #expect(try state.consul(.updateCheck(command)) == .checkUpdated)
            return try state.read { try $0.check(node: "n1", id: "c") }?.definition.output
        }
        #expect(try expire() == "down")
        try raise(state)
        let text: ByteString = "TTL expired (last output before timeout follows): down"
        #expect(try expire() == text)
        #expect(try expire() == text)
        #expect(state.changes.isEmpty)
    }

    @Test func `a silent agent is marked unreachable from level 2 on`() throws {
        let state = try StateFixture()
        let alive = CheckDefinition(
            node: "n1",
            id: CheckDefinition.ofAgent,
            status: .passing,
            output: "Agent alive and reachable",
            ttlMilliseconds: 10_000
        )
        for level in [ClusterLevel.one, .two] {
            if level == .two { try raise(state) }
            let register = Register(node: NodeDefinition(name: "n1"), checks: [alive])
            try state.consul(.register(register))
            let expiry = UpdateCheck(
                node: "n1",
                checkID: alive.id,
                status: .critical,
                output: "",
                expired: true,
                term: state.term
            )
            try state.consul(.updateCheck(expiry))
            let check = try state.read { try $0.check(node: "n1", id: alive.id) }?.definition
            #expect((check?.output == "Agent not live or unreachable") == (level == .two))
        }
    }

    // MARK: Transactions

    @Test func `a lock after the end of its holder's session is taken from level 2 on`() throws {
        let state = try StateFixture()
        try state.consul(.register(Register(node: NodeDefinition(name: "n1"))))
        func session(_ id: ByteString, _ checks: [ByteString] = []) throws {
            let definition = SessionDefinition(id: id, node: "n1", nodeChecks: checks)
            try state.consul(.createConsulSession(CreateConsulSession(definition)))
        }
        func fail(and taker: ByteString) throws -> TransactionOutcome {
            let check = CheckDefinition(node: "n1", id: "c", status: .passing)
            try state.consul(.register(Register(node: NodeDefinition(name: "n1"), checks: [check])))
            try session("holder", ["c"])
            #expect(try state.key(.lock, "k", session: "holder") == .key(true))
            var critical = check
            critical.status = .critical
            let lock = KeyTransactionOperation(verb: .lock, key: "k", session: taker)
            return try state.transaction(
                [.check(.set, critical, index: 0), .key(lock)],
                hasResponse: true
            )
        }
        try session("other")
        let refused = try fail(and: "other").failures.map(\.error)
        #expect(refused == [.transaction(.lockDelayed("k"))])
        // The transaction was undone, and the holder's session lives.
        try state.consul(.destroyConsulSession(DestroyConsulSession(id: "holder")))
        state.time += 60_000
        try raise(state)
        #expect(try fail(and: "other").failures.isEmpty)
        #expect(try state.entry("k")?.session == "other")
        // The delay counts for later entries.
        try state.consul(.destroyConsulSession(DestroyConsulSession(id: "other")))
        try session("third")
        let lock = KeyTransactionOperation(verb: .lock, key: "k", session: "third")
        let late = try state.transaction([.key(lock)], hasResponse: true)
        #expect(late.failures.map(\.error) == [.transaction(.lockDelayed("k"))])
    }

    // MARK: Optional fields

    @Test func `fields that this version does not know are kept`() throws {
        let state = try StateFixture()
        try raise(state)
        var service = ServiceDefinition(id: "web", name: "web")
        service.optional[9] = "unknown"
        service.locality = Locality(region: "eu", zone: "a")
        var header = state.header()
        header.level = .two
        let register = Register(node: NodeDefinition(name: "n1"), service: service)
        try state.apply(.register(register), header)
        let stored = try state.read { try $0.service(node: "n1", id: "web") }?.definition
        #expect(stored == service)
        #expect(stored?.optional[9] == "unknown" && stored?.locality?.zone == "a")
        try state.apply(.register(register), header)
        #expect(state.changes.isEmpty)
    }
}
