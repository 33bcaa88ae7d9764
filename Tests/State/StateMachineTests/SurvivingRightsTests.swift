import Bytes
import ConsulACL
import LogCommands
import StateMachine
import Testing

/// A restore gave back rights that had been revoked since the snapshot.
extension SurvivorTests {
    private static let operatorID: ByteString = "11111111-1111-1111-1111-111111111111"

    /// Ways in which the token "app" loses the right that it has from a policy and through a role.
    enum Narrowing: CaseIterable {
        case deletesPolicy, narrowsPolicy, deletesRole, narrowsRole, unlinks, linksDenial, reissues
    }

    func grant(in state: StateFixture) throws {
        let policy = PolicyDefinition(id: "p", name: "p", text: "", rules: AccessRule.management)
        try state.apply(.acl(.setPolicy(policy, isNew: true)))
        let role = RoleDefinition(id: "r", name: "r")
        try state.apply(.acl(.setRole(role, policies: [.id("p")], isNew: true)))
        try link(roles: [.id("r")], isNew: true, in: state)
    }

    private func link(
        roles: [ACLReference],
        policies: [ACLReference] = [],
        accessor: ByteString = "of-app",
        isNew: Bool = false,
        in state: StateFixture
    ) throws {
        var write = WriteToken(TokenDefinition(accessor: accessor, secret: "app"), isNew: isNew)
        (write.roles, write.policies) = (roles, policies)
        try state.apply(.acl(.writeToken(write)))
    }

    func narrow(_ way: Narrowing, in state: StateFixture) throws {
        var policy = PolicyDefinition(id: "p", name: "p", text: "", rules: [])
        let role = RoleDefinition(id: "r", name: "r")
        switch way {
        case .deletesPolicy: try state.apply(.acl(.delete(.policy, id: "p")))
        case .narrowsPolicy: try state.apply(.acl(.setPolicy(policy, isNew: false)))
        case .deletesRole: try state.apply(.acl(.delete(.role, id: "r")))
        case .narrowsRole: try state.apply(.acl(.setRole(role, policies: [], isNew: false)))
        case .unlinks: try link(roles: [], in: state)
        case .linksDenial:
            (policy.id, policy.name) = ("q", "q")
            policy.rules = [AccessRule(.acl, .deny)]
            try state.apply(.acl(.setPolicy(policy, isNew: true)))
            try link(roles: [.id("r")], policies: [.id("q")], in: state)
        case .reissues:
            try revoke("app", in: state)
            try link(roles: [], accessor: "other", isNew: true, in: state)
        }
    }

    func hasRight(in state: StateFixture) throws -> Bool {
        let scope = RightsScope(datacenter: "dc1", allowsByDefault: false)
        return try state.read {
            try $0.resolve(.secret("app"), in: scope, at: 0)?.rights
                .allows(AccessRight(.acl, .write)) == true
        }
    }

    /// The second restore no longer sees the snapshot as a direct ancestor.
    @Test(arguments: Narrowing.allCases, [false, true])
    func `a revoked right returns only on request`(_ way: Narrowing, revivesTokens: Bool) throws {
        try grant(in: live)
        let saved = try save(live, revivesTokens: revivesTokens)
        try narrow(way, in: live)
        #expect(try !hasRight(in: live))
        for _ in 0..<2 {
            try restore(saved)
            #expect(try hasRight(in: live) == revivesTokens && secrets(in: live) == ["app"])
        }
    }

    @Test(arguments: Narrowing.allCases)
    func `a stored restore of level 14 keeps a revocation by itself`(_ way: Narrowing) throws {
        let state = try Self.cluster("own", level: .fourteen)
        try grant(in: state)
        let saved = try save(state)
        try narrow(way, in: state)
        try restore(saved, into: state)
        #expect(try !hasRight(in: state))
    }

    /// An operator goes too far back, and then takes a newer snapshot.
    @Test(arguments: Narrowing.allCases)
    func `a right that was revoked before another restore is refused or stays so`(_ way: Narrowing)
        throws
    {
        let (wide, narrowed) = (try Self.cluster("own"), try Self.cluster("own"))
        let empty = try save(live)
        for state in [live, wide, narrowed] { try grant(in: state) }
        for state in [live, narrowed] { try narrow(way, in: state) }
        try restore(empty)
        func isRefused(_ saved: StateFixture) throws -> Bool {
            try decide(try save(saved)).report.refusal != nil
        }
        #expect(try !isRefused(narrowed))
        if try !isRefused(wide) { try restore(try save(wide)) }
        #expect(try !hasRight(in: live))
    }

    @Test(arguments: Narrowing.allCases)
    func `another cluster's rights come along, and can be revoked for good`(_ way: Narrowing) throws
    {
        let other = try Self.cluster("other")
        try grant(in: other)
        let saved = try save(other)
        try restore(saved)
        #expect(try hasRight(in: live))
        try narrow(way, in: live)
        try restore(saved)
        #expect(try !hasRight(in: live))
    }

    @Test(arguments: Narrowing.allCases)
    func `a newer snapshot of another cluster brings its revocation`(_ way: Narrowing) throws {
        let other = try Self.cluster("other")
        try grant(in: other)
        try restore(try save(other))
        try narrow(way, in: other)
        try restore(try save(other))
        #expect(try !hasRight(in: live))
    }

    @Test(arguments: Narrowing.allCases)
    func `a past state takes a later narrowing, and level 13 counts it`(_ way: Narrowing) throws {
        let (past, later) = (
            try Self.cluster("own", level: .thirteen), try Self.cluster("own", level: .thirteen)
        )
        for state in [past, later] { try grant(in: state) }
        let source = try RestoreSource(past.environment, past.tables, scope: .everything)
        #expect(try later.read { try source.countRevocations(in: $0, at: 0) } == 0)
        try narrow(way, in: later)
        #expect(try later.read { try source.countRevocations(in: $0, at: 0) } == 1)
        let report = try later.read {
            try past.machine.repeatRevocations(of: $0, revivesTokens: false, lists: nil)
        }
        #expect(report.lines.count == 1)
        #expect(try !hasRight(in: past))
        try expectNoFlaw(in: past)
    }

    /// What the snapshot has in the place of the token that restores it.
    enum Rival: CaseIterable {
        case nothing, weakerToken, sameSecret, sameAccessor, weakerPolicy, sameName
    }

    @Test(arguments: Rival.allCases)
    func `the token that restores can restore again`(_ rival: Rival) throws {
        let (other, id) = (try Self.cluster("other"), Self.operatorID)
        switch rival {
        case .nothing: break
        case .weakerToken: try create("mine", accessor: id, in: other)
        case .sameSecret: try create("mine", in: other)
        case .sameAccessor: try create("theirs", accessor: id, in: other)
        case .weakerPolicy: try setPolicy("p", [], in: other)
        case .sameName: try setPolicy("q", [], in: other)
        }
        try setPolicy("p", AccessRule.management, in: live)
        try create("mine", accessor: id, policy: "p", in: live)
        try create("newer", in: live)
        let scope = RightsScope(datacenter: "dc1", allowsByDefault: false)
        var header = live.header()
        header.token = UUIDValue(id.bytes)
        header.permit = WritePermit(
            aclIndex: live.index,
            scope: scope,
            rights: [.fixed(AccessRight(.acl, .write))]
        )
        let saved = try save(other)
        for _ in 0..<2 { try restore(saved, as: header) }
        #expect(try secrets(in: live) == ["mine"])
    }

    @Test(arguments: [false, true])
    func `a past state takes later revocations, and the successor of its management token`(
        revivesTokens: Bool
    ) throws {
        let past = try Self.cluster("own")
        for state in [past, live] {
            try create("kept", in: state)
            try create("root", policy: TokenDefinition.management, in: state)
        }
        try create("newer", in: live)
        try create("successor", policy: TokenDefinition.management, in: live)
        try revoke("root", in: live)
        try live.apply(.object(.set(try #require(RevokedCertificate(serial: "0A")).object)))
        let summary = past.machine.summary
        let report = try live.read {
            try past.machine.repeatRevocations(of: $0, revivesTokens: revivesTokens, lists: nil)
        }
        #expect(report.lines == (revivesTokens ? [] : ["stays deleted: token of-root"]))
        #expect(try secrets(in: past) == ["kept", revivesTokens ? "root" : "successor"])
        #expect(try past.read { try $0.objects(.revokedCertificate).count } == 1)
        #expect(try past.read { try $0.summary } == summary)
        try expectNoFlaw(in: past)
    }
}
