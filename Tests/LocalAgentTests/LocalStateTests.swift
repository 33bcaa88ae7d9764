import Bytes
import Commands
import ConsulProtocol
import FoundationEssentials
import Testing

@testable import LocalAgent

@Suite struct LocalStateTests {
    private var state = LocalState.sample()

    @Test mutating func `a TTL check expires with its last output, once`() throws {
        _ = state.register(.named("web"), [.ttl("c", of: "web")], now: .after(0))
        #expect(state.renew("c", .passing, "fine", now: .after(1_000)) != nil)
        #expect(state.advance(to: .after(10_999)).changes.isEmpty)
        #expect(state.nextDeadline == Moment.after(11_000).monotonic)
        _ = state.advance(to: .after(11_000))
        let check = try #require(state.checks["c"]).definition
        #expect(check.status == .critical)
        #expect(check.output == "TTL expired (last output before timeout follows): fine")
        #expect(state.nextDeadline == nil)
    }

    @Test mutating func `only TTL checks take heartbeats`() {
        _ = state.register(.alias("a", of: "web"), now: .after(0))
        #expect(state.renew("a", .passing, "", now: .after(0)) == nil)
        #expect(state.renew("none", .passing, "", now: .after(0)) == nil)
    }

    @Test mutating func `an agent that was paused gives the checks their time back`() throws {
        _ = state.register(.ttl("c"), now: .after(0))
        _ = state.renew("c", .passing, "", now: .after(0))
        _ = state.advance(to: .after(60_000))
        #expect(state.checks["c"]?.definition.status == .passing)
        #expect(state.nextDeadline == Moment.after(70_000).monotonic)
        _ = state.advance(to: .after(70_000))
        #expect(state.checks["c"]?.definition.status == .critical)
    }

    @Test mutating func `a new status is due in the catalog at once, a new output later`() {
        _ = state.register(.ttl("c"), now: .after(0))
        state.settleAll()
        _ = state.renew("c", .passing, "one", now: .after(0))
        #expect(state.dueWrites() == [.check("c")])
        state.settleAll()
        _ = state.renew("c", .passing, "two", now: .after(1_000))
        #expect(state.dueWrites().isEmpty)
        #expect(state.checks["c"]?.outputDueAt == Moment.after(151_000).monotonic)
        _ = state.renew("c", .passing, "two", now: .after(150_000))
        _ = state.advance(to: .after(151_000))
        #expect(state.dueWrites() == [.check("c")])
    }

    @Test mutating func `why a new check fails is due in the catalog at once`() {
        _ = state.register(.ttl("c"), now: .after(0))
        state.settleAll()
        _ = state.renew("c", .critical, "refused", now: .after(0))
        #expect(state.dueWrites() == [.check("c")])
    }

    @Test mutating func `a service that stays critical is deregistered with its checks`() {
        let check = LocalCheck.ttl("c", of: "web", deregisterAfter: 60_000)
        _ = state.register(.named("web"), [check], now: .after(0))
        state.settleAll()
        #expect(state.advance(to: .after(10_000)).reaped.isEmpty)
        let reaped = state.advance(to: .after(60_000)).reaped
        #expect(reaped == [LocalState.Advance.Reaped(service: "web", check: "c")])
        #expect(state.services.all.isEmpty && state.checks.all.isEmpty)
        #expect(state.dueWrites() == [.removedService("web")])
    }

    @Test mutating func `a check that is registered again keeps its status`() {
        _ = state.register(.ttl("c"), now: .after(0))
        _ = state.renew("c", .passing, "fine", now: .after(0))
        _ = state.register(.ttl("c", milliseconds: 20_000), now: .after(5_000))
        #expect(state.checks["c"]?.definition.status == .passing)
        #expect(state.checks["c"]?.expiresAt == Moment.after(25_000).monotonic)
    }

    @Test mutating func `checks that a new registration leaves out go if it says so`() {
        let checks = [LocalCheck.ttl("a", of: "web"), .ttl("b", of: "web")]
        _ = state.register(.named("web"), checks, now: .after(0))
        _ = state.register(.named("web"), [checks[0]], now: .after(0))
        #expect(state.checks.all.keys.sorted() == ["a", "b"])
        _ = state.register(.named("web"), [checks[0]], replacesChecks: true, now: .after(0))
        #expect(state.checks.all.keys.sorted() == ["a"])
    }

    @Test mutating func `an alias has the worst status of its service and of the node`() throws {
        _ = state.register(.alias("a", of: "web"), now: .after(0))
        #expect(state.checks["a"]?.definition.status == .critical)
        #expect(
            state.checks["a"]?.definition.output == "Service web could not be found on node m1"
        )
        _ = state.register(.named("web"), [.ttl("c", of: "web")], now: .after(0))
        _ = state.renew("c", .passing, "", now: .after(0))
        #expect(state.checks["a"]?.definition.status == .passing)
        _ = state.renew("c", .warning, "slow", now: .after(0))
        let alias = try #require(state.checks["a"]).definition
        #expect(alias.status == .warning)
        #expect(alias.output == "Aliased check \"c\" failing: slow")
    }

    @Test mutating func `definitions of the configuration end with it`() {
        var configured = LocalService.named("web")
        configured.isConfigured = true
        _ = state.register(.named("api"), now: .after(0))
        _ = state.configure([configured], [], now: .after(0))
        #expect(state.services.all.keys.sorted() == ["api", "web"])
        _ = state.configure([], [], now: .after(0))
        #expect(state.services.all.keys.sorted() == ["api"])
    }
}

@Suite struct StoredStateTests {
    private let folder: ScratchFolder
    private let files: FileThread

    init() throws {
        folder = try ScratchFolder()
        files = FileThread(folder.path)
        try files.start()
    }

    /// Returns when the files are there.
    private func write(_ changes: [FileChange]) {
        files.write(changes) { #expect($0 == nil) }
        files.stop()
    }

    private func read() throws -> StoredState {
        try StoredState.read(folder.path, AgentLimits())
    }

    @Test func `a restart restores services, checks and results that still count`() throws {
        var state = LocalState.sample()
        var web = LocalService.named("web/1 ü", token: "secret")
        web.definition.tags = ["blue"]
        web.definition.metadata = [Metadatum(key: "k", value: "v")]
        var changes = state.register(web, [.ttl("c", of: "web/1 ü")], now: .after(0))
        changes += state.renew("c", .passing, "fine", now: .after(0)) ?? []
        write(changes)

        let stored = try read()
        #expect(stored.damaged.isEmpty && stored.changes.isEmpty)
        var restored = LocalState.sample()
        _ = restored.restore(stored, [], [], now: .after(9_000))
        let service = try #require(restored.services["web/1 ü"])
        #expect(service.definition == web.definition.normalized)
        #expect(service.token == "secret")
        #expect(restored.checks["c"]?.definition.status == .passing)
        #expect(restored.checks["c"]?.definition.ttlMilliseconds == 10_000)

        var late = LocalState.sample()
        _ = late.restore(stored, [], [], now: .after(11_000))
        #expect(late.checks["c"]?.definition.status == .critical)
    }

    @Test func `the result of a probe counts until the machine is restarted`() throws {
        let memory = CheckMemory(.alias("a", of: "web"), boot: "b1", now: .after(0))
        let check = LocalCheck.alias("a", of: "web").definition
        #expect(memory.holds(for: check, boot: "b1", now: .after(1_000_000)))
        #expect(!memory.holds(for: check, boot: "b2", now: .after(0)))
    }

    @Test(arguments: [Int.min, -1, .max])
    func `a stored result may expire at any time`(seconds: Int) throws {
        let json = JSONValue.object([
            JSONMember(name: "CheckID", value: .string("c")),
            JSONMember(name: "Status", value: .string("passing")),
            JSONMember(name: "Expires", value: .number("\(seconds)")),
        ])
        let memory = try #require(CheckMemory(json))
        let check = CheckDefinition(node: "", id: "c", ttlMilliseconds: 1)
        #expect(memory.holds(for: check, boot: "", now: .after(1)) == (seconds > 0))
    }

    @Test func `damaged files are named and left alone, and so is what the catalog has more`()
        throws
    {
        write([FileChange(LocalService.named("web"))])
        let path = "\(folder.path)/services/api.json"
        try "{\"Token\":\"\",\"Serv".write(toFile: path, atomically: false, encoding: .utf8)
        let stored = try read()
        #expect(stored.services.map(\.definition.id) == ["web"])
        #expect(stored.damaged.map(\.path) == ["services/api.json"])

        var state = LocalState.sample()
        _ = state.restore(stored, [], [], now: .after(0))
        state.settleAll()
        var rows = CatalogRows()
        rows.node = .own
        rows.services["api"] = LocalService.named("api").definition
        state.compare(with: rows, own: .own)
        #expect(state.removedServices.isEmpty)
    }

    @Test func `files of Consul's agent are taken over under Roost's names`() throws {
        write([])
        let service = """
            {"Token":"","Service":{"ID":"redis1","Service":"redis","Tags":["primary"],"Address":"",
            "Meta":null,"Port":8000,"Weights":{"Passing":1,"Warning":1},"EnableTagOverride":false,
            "Proxy":{"MeshGateway":{},"Expose":{}},"Connect":{},"CreateIndex":0},"Source":"remote"}
            """
        let path = "\(folder.path)/services/3f1dc2"
        try service.write(toFile: path, atomically: false, encoding: .utf8)
        let stored = try read()
        #expect(stored.services.map(\.definition.port) == [8000])
        #expect(stored.changes.map(\.path) == ["services/redis1.json", "services/3f1dc2"])
        #expect(stored.changes.map { $0.contents == nil } == [false, true])
    }

    @Test func `long IDs get file names that fit`() {
        let id = ByteString(String(repeating: "ä", count: 400))
        let other = ByteString(String(repeating: "ä", count: 401))
        let path = FileChange.path("services", id)
        #expect(path.utf8.count < 255)
        #expect(path != FileChange.path("services", other))
    }
}
