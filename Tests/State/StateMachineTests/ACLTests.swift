import Bytes
import ConsulACL
import LogCommands
import Testing

@testable import StateMachine

@Suite struct ACLTests {
    private let state: StateFixture
    private let scope = RightsScope(datacenter: "dc1", allowsByDefault: false)

    init() throws {
        state = try StateFixture()
        for level in [ClusterLevel.two, .three] { try state.apply(.raiseLevel(.init(to: level))) }
    }

    /// nil if the command succeeds.
    private func error(of command: ACLCommand) throws -> TokenError? {
        if case .failed(.token(let error)) = try state.consul(.acl(command)) { error } else { nil }
    }

    private func run(_ commands: ACLCommand...) throws {
        for command in commands { try #require(try error(of: command) == nil) }
    }

    /// Lets write the key that is its ID.
    private func policy(_ id: ByteString, name: ByteString? = nil) -> PolicyDefinition {
        let rule = AccessRule(.key, name: id, isPrefix: false, level: .write)
        return PolicyDefinition(id: id, name: name ?? id, rules: [rule])
    }

    /// Its accessor is also its secret.
    private func token(
        _ name: ByteString,
        policies: [ACLReference] = [],
        roles: [ACLReference] = [],
        ttl: Int64 = 0,
        method: ByteString = ""
    ) -> ACLCommand {
        var token = TokenDefinition(accessor: name, secret: name)
        token.authMethod = method
        return .writeToken(
            WriteToken(token, isNew: true, policies: policies, roles: roles, ttlMilliseconds: ttl)
        )
    }

    @Test func `the tokens of a policy are found before and after they are indexed`() throws {
        func tokens() throws -> [ByteString] {
            try state.read { try $0.tokens(in: .policy(id: "p")).map(\.definition.accessor) }
        }
        try run(.setPolicy(policy("p"), isNew: true), token("b", policies: [.id("p")]), token("c"))
        #expect(try tokens() == ["b"])
        try state.raise(to: .twelve)
        try run(token("a", policies: [.id("p")]), token("d", policies: [.id("p")]))
        #expect(try tokens() == ["a", "b", "d"])
        let unlinked = TokenDefinition(accessor: "a", secret: "a")
        try run(.writeToken(WriteToken(unlinked, isNew: false)))
        try state.apply(.deleteToken(DeleteToken(accessor: "b")))
        #expect(try tokens() == ["d"])
    }

    @Test func `from level 4 on no accessor is the secret of another token`() throws {
        func create(_ accessor: ByteString, _ secret: ByteString) throws -> TokenError? {
            let token = TokenDefinition(accessor: accessor, secret: secret)
            return try error(of: .writeToken(WriteToken(token, isNew: true)))
        }
        #expect(try create("a", "b") == nil && create("b", "a") == nil)
        try state.apply(.raiseLevel(.init(to: .four)))
        #expect(try create("c", "d") == nil)
        #expect(try create("d", "e") == .accessorInUse)
        #expect(try create("e", "C") == .secretInUse)
    }

    private func rights(_ secret: ByteString, _ cache: RightsCache? = nil) throws -> Rights? {
        try state.read { view in
            let plain = try view.resolve(.secret(secret), in: scope, at: state.time)
            guard let cache else { return plain?.rights }
            let cached = try cache.resolve(.secret(secret), at: state.time, in: view)
            #expect(cached?.accessor == plain?.accessor && cached?.expiresAt == plain?.expiresAt)
            #expect(cached?.rights.rules == plain?.rights.rules)
            #expect(cached?.rights.allowsByDefault == plain?.rights.allowsByDefault)
            return cached?.rights
        }
    }

    private func writableKeys(_ secret: ByteString) throws -> [ByteString]? {
        try rights(secret)?.rules.filter { $0.resource == .key }.map(\.name)
    }

    private func flaws() throws -> [String] {
        try state.read { view in try view.aclFlaws() }
    }

    @Test func `below level 3 nothing is written`() throws {
        let older = try StateFixture()
        let outcome = try older.consul(.acl(.setPolicy(policy("a"), isNew: true)))
        #expect(outcome == .failed(.token(.needsLevel(.one))))
        #expect(try older.read { view in try view.tokenTable } == TokenTable())
    }

    @Test func `a name is unique in any case, and free after a rename`() throws {
        try run(.setPolicy(policy("a", name: "one"), isNew: true))
        let second = ACLCommand.setPolicy(policy("b", name: "ONE"), isNew: true)
        #expect(try error(of: second) == .nameInUse(.policy, "ONE", isNew: true))
        try run(.setPolicy(policy("a", name: "two"), isNew: false), second)
        let missing = ACLCommand.setPolicy(policy("c"), isNew: false)
        #expect(try error(of: missing) == .missingObject(.policy, "c"))
        #expect(try flaws() == [])
    }

    @Test func `of two updates with the same condition, the second fails`() throws {
        let (role, holder) = (
            RoleDefinition(id: "r", name: "r"), TokenDefinition(accessor: "t", secret: "t")
        )
        for number: UInt8 in 4...13 { try state.apply(.raiseLevel(.init(to: .init(number)))) }
        let writes: [(_ isNew: Bool) -> ACLCommand] = [
            { .setPolicy(policy("a"), isNew: $0) }, { .setRole(role, policies: [], isNew: $0) },
            { .writeToken(WriteToken(holder, isNew: $0)) },
        ]
        for write in writes {
            try run(write(true))
            let index = try state.read { view in try view.summary }.clientIndex
            let update = ACLCommand.conditional(write(false), modifyIndex: index)
            try run(update)
            #expect(try error(of: update) == .modified(index: index + 1))
            try run(write(false))
        }
    }

    @Test func `a built-in policy can be renamed, and nothing else`() throws {
        var builtin = PolicyDefinition.management
        (builtin.name, builtin.rules) = ("root", [])
        try run(.setPolicy(builtin, isNew: false), token("t", policies: [.name("root")]))
        #expect(try rights("t")?.allows(AccessRight(.acl, .write)) == true)
        try run(.setPolicy(policy("a", name: "global-management"), isNew: true))
        #expect(try state.read { view in try view.aclObjects(PolicyDefinition.self) }.count == 3)
        builtin.text = ""
        let name = PolicyDefinition.management.name
        #expect(try error(of: .setPolicy(builtin, isNew: false)) == .builtinRules(name))
        #expect(try error(of: .delete(.policy, id: builtin.id)) == .builtinDeleted(name))
    }

    @Test func `a token has the rules of its policies and roles in this datacenter`() throws {
        var elsewhere = policy("c")
        elsewhere.datacenters = ["dc2"]
        let identities = [
            ACLIdentity(.service, name: "web"), ACLIdentity(.node, name: "n", datacenters: ["dc2"]),
        ]
        let role = RoleDefinition(id: "r", name: "team", identities: identities)
        for one in [policy("a"), policy("b"), elsewhere] { try run(.setPolicy(one, isNew: true)) }
        try run(
            .setRole(role, policies: [.name("b"), .id("a"), .id("c")], isNew: true),
            token("t", policies: [.name("a")], roles: [.name("team")])
        )
        let sources = try state.read { view in
            try view.ruleSources(of: TokenLinks(policies: ["a"], roles: ["r"]), in: "dc1")
        }
        let origins: [RuleSource.Origin] = [
            .policy(id: "a", name: "a"), .policy(id: "b", name: "b"), .serviceIdentity("web"),
        ]
        #expect(sources.map(\.origin) == origins && sources.map(\.role) == [nil, "team", "team"])
        #expect(try writableKeys("t") == ["a", "b"])
        try run(.delete(.role, id: "r"))
        #expect(try writableKeys("t") == ["a"])
        // A link is to the ID, not to the name.
        try run(.delete(.policy, id: "a"), .setPolicy(policy("d", name: "a"), isNew: true))
        #expect(try writableKeys("t") == [])
        #expect(try error(of: token("u", roles: [.id("r")])) == .missingLink(.role, .id("r")))
    }

    @Test func `a token expires by the entries' clock, and is then reaped`() throws {
        try run(token("soon", ttl: 1_000), token("late", ttl: 2_000), token("never"))
        let cache = RightsCache(scope: scope)
        state.time += 999
        #expect(try rights("soon", cache) != nil)
        #expect(try state.consul(.acl(.reapTokens)) == .reaped(count: 0))
        state.time += 1
        #expect(try rights("soon", cache) == nil)
        let update = WriteToken(TokenDefinition(accessor: "soon", secret: ""), isNew: false)
        #expect(try error(of: .writeToken(update)) == .missing("soon"))
        #expect(try state.consul(.acl(.reapTokens)) == .reaped(count: 1))
        #expect(state.changes == [.token("soon")])
        #expect(try flaws() == [])
    }

    @Test func `an update keeps the expiry`() throws {
        try run(token("t", ttl: 1_000))
        var update = WriteToken(TokenDefinition(accessor: "t", secret: ""), isNew: false)
        try run(.writeToken(update))
        update.token.expiresAt = .max
        #expect(try error(of: .writeToken(update)) == .expiryChanged("t"))
        state.time += 1_000
        #expect(try rights("t") == nil)
    }

    @Test func `an auth method takes its rules and tokens with it`() throws {
        for name: ByteString in ["One", "two"] {
            try run(
                .setAuthMethod(AuthMethodDefinition(name: name, type: "jwt"), isNew: true),
                .setBindingRule(.init(id: name.lowercased, authMethod: name), isNew: true),
                token(name, ttl: 1_000, method: name)
            )
        }
        try run(.delete(.authMethod, id: "one"))
        #expect(try rights("One") == nil)
        #expect(try rights("two") != nil)
        let rules = try state.read { view in try view.aclObjects(BindingRuleDefinition.self) }
        #expect(rules.map(\.definition.id) == ["two"])
        #expect(try error(of: token("t", method: "One")) == .missingLink(.authMethod, .name("One")))
        #expect(try flaws() == [])
    }

    @Test func `the cache compiles again only after a change of rules`() throws {
        let cache = RightsCache(scope: scope)
        try run(.setPolicy(policy("a"), isNew: true), token("first", policies: [.id("a")]))
        let first = try #require(try rights("first", cache))
        try run(token("second", policies: [.id("a")]))
        #expect(try rights("second", cache) === first)
        #expect(try rights("first", cache) === first)
        #expect(cache.compilations == 1)
        try run(.setPolicy(policy("b"), isNew: true))
        #expect(try rights("first", cache) === first)
        try run(.setPolicy(PolicyDefinition(id: "a", name: "a"), isNew: false))
        #expect(try rights("first", cache) == Rights.none)
        try state.apply(.deleteToken(DeleteToken(accessor: "first")))
        #expect(try rights("first", cache) == nil)
    }

    /// Each token compiled a shared policy again, and again after any write of a policy.
    @Test func `a large policy is compiled once, and a change concerns only its tokens`() throws {
        let cache = RightsCache(scope: scope)
        var large = policy("large")
        large.rules += (0..<1_000).flatMap { policy(ByteString("k\($0)")).rules }
        try run(.setPolicy(large, isNew: true))
        let names = (0..<50).map { ByteString("t\($0)") }
        for name in names {
            try run(.setPolicy(policy(name), isNew: true))
            try run(token(name, policies: [.id("large"), .id(name)]))
        }
        let before = try names.map { try #require(try rights($0, cache)) }
        #expect(before.allSatisfy { $0.sets[0] === before[0].sets[0] })
        #expect(cache.weight < 1_500)
        try run(.setPolicy(PolicyDefinition(id: "t7", name: "t7"), isNew: false))
        #expect(try zip(names, before).filter { try rights($0, cache) !== $1 }.map(\.0) == ["t7"])
        #expect(cache.compilations == names.count + 1)
        large.rules.removeFirst()
        try run(.setPolicy(large, isNew: false))
        #expect(try rights("t1", cache)?.allows(AccessRight(.key, .write, on: "large")) == false)
    }

    @Test func `the cache is limited`() throws {
        let cache = RightsCache(scope: scope, weightMax: 10)
        for name in (0..<20).map({ ByteString("\($0)") }) {
            try run(.setPolicy(policy(name), isNew: true), token(name, policies: [.id(name)]))
            #expect(try rights(name, cache)?.allows(AccessRight(.key, .write, on: name)) == true)
            #expect(cache.weight <= 15 && cache.keptWeight <= 10)
        }
    }

    /// A full cache was emptied, so tokens in rotation had their policies compiled each time.
    @Test func `a full cache keeps the policies in use, and lets unused ones go`() throws {
        let cache = RightsCache(scope: scope, weightMax: 100)
        let names = (0..<8).map { ByteString("p\($0)") }
        for name in names {
            var large = policy(name)
            large.rules += (0..<40).flatMap { policy(ByteString("k\($0)")).rules }
            try run(.setPolicy(large, isNew: true), token(name, policies: [.id(name)]))
        }
        func sets(_ names: some Sequence<ByteString>) throws -> [RuleSet] {
            try names.map { try #require(try rights($0, cache)).sets[0] }
        }
        func keptCount(_ names: [ByteString]) throws -> Int {
            try zip(sets(names), sets(names)).count { $0 === $1 }
        }
        #expect(try keptCount(names) == 2)
        for _ in 0..<8 { _ = try sets(names[2...]) }
        #expect(try keptCount(Array(names[2...])) >= 2 && cache.keptWeight <= 100)
    }

    @Test(arguments: [false, true])
    func `a stated intention beside a denied service is compiled once`(isLargeStating: Bool) throws
    {
        let cache = RightsCache(scope: scope)
        let stating = AccessRule(.intention, name: "db", isPrefix: false, level: .write)
        let denying = AccessRule(.service, name: "db", isPrefix: false, level: .deny)
        var large = policy("large")
        large.rules += (0..<40).flatMap { policy(ByteString("k\($0)")).rules }
        large.rules.append(isLargeStating ? stating : denying)
        try run(.setPolicy(large, isNew: true))
        let all = try (["a", "b"] as [ByteString]).map { name in
            var own = policy(name)
            own.rules.append(isLargeStating ? denying : stating)
            try run(.setPolicy(own, isNew: true), token(name, policies: [.id("large"), .id(name)]))
            return try #require(try rights(name, cache))
        }
        #expect(all[0].sets[0] === all[1].sets[0])
        #expect(all.allSatisfy { $0.allows(AccessRight(.intention, .write, on: "db")) })
    }
}
