import Bytes
import ConsulACL
import LogCommands
import Testing

@testable import StateMachine

/// The servers n1, n2 and n3 run on the machines m1, m2 and m3, and the programs on "far".
@Suite struct ServerServiceTests {
    private let state: StateFixture
    private static let accessor: ByteString = "b6251bce-3eed-5bfd-8e06-b84f693bf9b7"
    private static let servers = (1...3).map {
        ServicePlace(node: ByteString("n\($0)"), machine: ByteString("m\($0)"))
    }

    init() throws {
        state = try StateFixture()
        try state.machine.raiseLevel(to: .thirteen)
        state.index = state.machine.summary.appliedIndex
        state.headerLevel = .thirteen
        for name in ["n1", "n2", "n3"] {
            try state.register(name, checks: [state.check(CheckDefinition.ofAgent)])
        }
    }

    private func command(
        _ action: ChangeService.Action,
        of machine: ByteString = "far",
        at server: Int = 1
    ) -> ChangeService {
        let origin = Self.servers[server - 1]
        return ChangeService(
            action,
            of: ServiceOwner(machine: machine),
            at: origin,
            others: Self.servers.filter { $0 != origin },
            acceptedAtMilliseconds: state.time
        )
    }

    @discardableResult
    private func apply(
        _ action: ChangeService.Action,
        of machine: ByteString = "far",
        at server: Int = 1
    ) throws -> ConsulOutcome {
        try state.consul(.changeService(command(action, of: machine, at: server)))
    }

    private func registration(
        _ id: ByteString = "web",
        named name: ByteString = "web",
        checks: [ByteString] = ["c"],
        tagCount: Int = 0
    ) -> ChangeService.Action {
        let tags = (0..<tagCount).map { ByteString("t\($0)") }
        let service = ServiceDefinition(id: id, name: name, tags: tags, address: "10.0.0.7")
        let checks = checks.map { state.check($0, service: id) }
        return .register(.init(node: NodeDefinition(name: "n1"), service: service, checks: checks))
    }

    @discardableResult
    private func rescue(_ ids: ByteString...) throws -> ConsulOutcome {
        try apply(.rescue(ids.map { StrandedService(id: $0, machine: "far") }))
    }

    private func places(of name: ByteString = "web") throws -> [ByteString] {
        #expect(try state.read { try $0.catalogIndexFlaws() }.isEmpty)
        return try state.read { try $0.services(named: name) }.map(\.node)
    }

    private func checks(on node: ByteString) throws -> [CheckDefinition] {
        try state.read { try $0.checks(node: node, service: "web") }.map(\.definition)
    }

    // MARK: Moves

    @Test func `a service of any weight moves with all of its checks`() throws {
        for round in 0..<10 {
            try apply(registration(checks: (0..<700).map { ByteString("c\(round)-\($0)") }))
        }
        try apply(registration(checks: [], tagCount: 9_000))
        try apply(registration("light", named: "light"))
        // The first service uses up the entry's work.
        #expect(try rescue("web", "light") == .rescued(count: 1))
        #expect(try places() == ["n2"] && places(of: "light") == ["n1"])
        #expect(try checks(on: "n2").count == 7_000 && checks(on: "n1").isEmpty)
        #expect(state.changes.contains(.service(name: "web", node: "n1")))
        #expect(state.changes.contains(.service(name: "web", node: "n2")))
    }

    @Test func `a rescue passes over a server that has the ID of a check`() throws {
        try apply(registration())
        try state.register("n2", checks: [state.check("c")])
        try rescue("web")
        #expect(try places() == ["n3"])
    }

    @Test func `a service stays if it has got a check of its server's machine`() throws {
        try apply(registration())
        var script = state.check("script", service: "web")
        script.isBoundToMachine = true
        try apply(.setCheck(script, .keepsResult))
        #expect(try rescue("web") == .rescued(count: 1))
        #expect(try places() == ["n1"])
    }

    @Test func `machines that register one ID at once get different nodes`() throws {
        let service = ServiceDefinition(id: "web", name: "web")
        let action = ChangeService.Action.register(.init(node: .init(name: "n1"), service: service))
        for machine: ByteString in ["far", "further"] { try apply(action, of: machine) }
        #expect(try places() == ["n1", "n2"])
    }

    @Test func `a registration keeps the result that its check has when it is applied`() throws {
        try apply(registration())
        try apply(.updateCheck(state.check("c", .critical)))
        try apply(registration())
        #expect(try checks(on: "n1").map(\.status) == [.critical])
    }

    @Test(arguments: [false, true])
    func `a new check fails a move that was planned at level 12`(isRegistration: Bool) throws {
        try apply(registration())
        let old = try #require(try state.read { try $0.service(node: "n1", id: "web") })
        let added = ChangeService.Action.setCheck(state.check("d", service: "web"), .keepsResult)
        try apply(isRegistration ? registration(checks: ["d"]) : added)
        let removal = Transaction([
            .service(.deleteIfUnchanged, node: "n1", old.definition, index: old.modifyIndex)
        ])
        try state.apply(.transaction(removal))
        #expect(try checks(on: "n1").count == 2)
    }

    @Test(arguments: 0..<3, ["far", "m1"] as [ByteString])
    func `a removal by the catalog is remembered, and stops no delayed registration`(
        kind: Int,
        machine: ByteString
    ) throws {
        try apply(registration(), of: machine)
        var delayed = command(registration(), of: machine, at: 2)
        delayed.isDelayed = true
        state.time += 1
        let web = ServiceDefinition(id: "web", name: "web")
        let removals: [Command] = [
            .deregister(Deregister(node: "n1", serviceID: "web")),
            .deregister(Deregister(node: "n1")),
            .transaction(Transaction([.service(.delete, node: "n1", web, index: 0)])),
        ]
        try state.apply(removals[kind])
        let (name, now) = (
            machine == "m1" ? Deregistered.machine(ofNode: "n1") : machine, state.time
        )
        #expect(try state.read { try $0.remembers(.service("web"), of: name, unlike: "", at: now) })
        try state.apply(.changeService(delayed))
        #expect(try places() == ["n2"])
    }

    @Test func `below level 13 the command does nothing`() throws {
        let older = try StateFixture()
        let outcome = try older.consul(.changeService(command(registration())))
        #expect(outcome == .failed(.token(.needsLevel(.one))))
    }

    // MARK: Rights

    /// The permit names no right, as if the front end had found nothing to protect.
    private func applyAsWeb(_ action: ChangeService.Action) throws -> Outcome {
        let rule = AccessRule(.service, name: "web", isPrefix: false, level: .write)
        let policy = PolicyDefinition(id: "p", name: "p", rules: [rule])
        try state.apply(.acl(.setPolicy(policy, isNew: true)))
        let token = TokenDefinition(accessor: Self.accessor, secret: "secret")
        try state.apply(.acl(.writeToken(WriteToken(token, isNew: true, policies: [.id("p")]))))
        var header = state.header()
        header.token = UUIDValue(Self.accessor.bytes)
        let scope = RightsScope(datacenter: "dc1", allowsByDefault: false)
        header.permit = WritePermit(aclIndex: state.index, scope: scope, rights: [])
        return try state.apply(.changeService(command(action)), header)
    }

    @Test(arguments: 0..<5, ["web", "db"] as [ByteString])
    func `rights are decided for what a change finds on another node`(kind: Int, name: ByteString)
        throws
    {
        try apply(registration(named: name))
        try rescue("web")
        let actions: [ChangeService.Action] = [
            registration(checks: [], tagCount: 1), .deregister("web"), .removeCheck("c"),
            .setCheck(state.check("added", service: "web"), .keepsResult),
            .updateCheck(state.check("c", .critical)),
        ]
        let right = AccessRight(.service, .write, on: "db")
        let denial = ConsulOutcome.failed(.token(.denied(accessor: Self.accessor, lacks: right)))
        #expect((try applyAsWeb(actions[kind]) == .consul(denial)) == (name == "db"))
        #expect(state.changes.isEmpty == (name == "db"))
    }

    @Test func `a registration needs the right to a check that it would take over`() throws {
        try apply(registration(checks: []), at: 2)
        try apply(registration("db", named: "db"), at: 2)
        #expect(try applyAsWeb(registration()) != .consul(.registered))
        #expect(try checks(on: "n2").isEmpty)
    }

    // MARK: Changes that have waited

    @Test(arguments: [(2, 1, true), (2, -1, false), (1, 1, false)] as [(Int, Int64, Bool)])
    func `a delayed deregistration gives way only to another server's later registration`(
        server: Int,
        offset: Int64,
        stays: Bool
    ) throws {
        var delayed = command(.deregister("web"))
        delayed.isDelayed = true
        state.time += offset
        try apply(registration(), at: server)
        try rescue("web")
        try state.apply(.changeService(delayed))
        #expect(try places() == (stays ? ["n2"] : []))
    }

    @Test func `a delayed registration does not undo a later deregistration`() throws {
        try apply(registration())
        var delayed = command(registration())
        delayed.isDelayed = true
        state.time += 1
        try apply(.deregister("web"), at: 2)
        try state.apply(.changeService(delayed))
        #expect(try places().isEmpty)
    }

    @Test func `a deregistration is remembered for ten minutes, and its row goes later`() throws {
        let start = state.time
        func isRemembered(of machine: ByteString = "far", after minutes: Int64) throws -> Bool {
            let time = start + minutes * 60_000
            return try state.read {
                try $0.remembers(.service("web"), of: machine, unlike: "10.0.0.8", at: time)
            }
        }
        try apply(registration())
        try apply(.deregister("web"))
        #expect(try isRemembered(after: 10) && !isRemembered(after: 15))
        #expect(try !isRemembered(of: "FAR", after: 0))
        state.time += 15 * 60_000
        try apply(registration("other"))
        try apply(.deregister("other"))
        #expect(try !isRemembered(after: 0))
    }
}
