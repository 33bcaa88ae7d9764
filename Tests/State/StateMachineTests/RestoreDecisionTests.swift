import Bytes
import LogCommands
import Testing

@testable import StateMachine

/// A restore revived a revoked token once the memory of deletions was full, brought back a query
/// with its token, and lowered a key's LockIndex.
extension SurvivorTests {
    /// Runs `body` between the decision of a restore and its last step.
    func race(_ saved: Saved, _ body: () throws -> Void) throws -> RestoreOutcome? {
        let (steps, id) = (try decide(saved).steps, live.index)
        var last = Outcome.none
        for step in steps {
            if case .finish = step { try body() }
            last = try live.apply(.restore(RestoreCommand(id: id, step)))
        }
        #expect(try live.read { try $0.staging } == nil)
        guard case .restore(let outcome) = last else { return nil }
        return outcome
    }

    private func logIn(_ secret: ByteString, in state: StateFixture) throws {
        try state.apply(
            .acl(.setAuthMethod(AuthMethodDefinition(name: "m", type: "jwt"), isNew: true))
        )
        var token = TokenDefinition(accessor: ByteString("of-\(secret)"), secret: secret)
        token.authMethod = "m"
        try state.apply(.acl(.writeToken(WriteToken(token, isNew: true))))
    }

    private func overflowLogins() throws {
        try live.machine.edit(at: live.index) { batch throws(StateError) in
            for number in 0...DeletedSecretRing.login.capacity {
                try batch.remember(DeletedSecretKey.hash(ByteString("\(number)")), in: .login)
            }
        }
    }

    @Test(arguments: Narrowing.allCases)
    func `a revocation during the upload stops the last step`(_ way: Narrowing) throws {
        try grant(in: live)
        let saved = try save(live)
        try live.key(.set, "newer")
        #expect(try race(saved) { try narrow(way, in: live) } == .outdated)
        #expect(try live.entry("newer") != nil)
        try restore(saved)
        #expect(try !hasRight(in: live) && live.entry("newer") == nil)
    }

    @Test func `logins and logouts during the upload stop nothing, and the logouts count`() throws {
        for secret: ByteString in ["kept", "gone"] { try logIn(secret, in: live) }
        let outcome = try race(try save(live)) {
            try revoke("gone", in: live)
            try logIn("newer", in: live)
        }
        #expect(outcome == .restored(index: live.index))
        #expect(try secrets(in: live) == ["kept"])
    }

    @Test func `a logout that is forgotten during the upload stops the last step`() throws {
        try logIn("gone", in: live)
        let outcome = try race(try save(live)) {
            try revoke("gone", in: live)
            try overflowLogins()
        }
        #expect(outcome == .outdated)
    }

    @Test func `doubtful tokens are left out and named, and other kinds return`() throws {
        let empty = try save(live)
        try logIn("login", in: live)
        try create("ordinary", in: live)
        let saved = try save(live)
        try revoke("login", in: live)
        try restore(empty)
        try overflowLogins()
        #expect(try restore(saved) == ["left out, since it may have been deleted: token of-login"])
        #expect(try secrets(in: live) == ["ordinary"])
    }

    @Test func `another cluster's snapshot keeps its tokens beside a full memory`() throws {
        let other = try Self.cluster("other")
        try logIn("theirs", in: other)
        try overflowLogins()
        #expect(try restore(try save(other)).isEmpty && secrets(in: live) == ["theirs"])
    }

    @Test(arguments: [false, true])
    func `a query gets its token back only on request`(revivesTokens: Bool) throws {
        func set(_ name: ByteString, token: String) throws {
            let value = [1] + Array(#"{"Token":"\#(token)"}"#.utf8)
            try live.apply(.object(.set(StoredObject(.preparedQuery, name: name, value: value))))
        }
        for name: ByteString in ["deleted", "emptied", "kept"] { try set(name, token: "secret") }
        try set("plain", token: "")
        let saved = try save(live, revivesTokens: revivesTokens)
        for name: ByteString in ["deleted", "plain"] {
            try live.apply(.object(.delete(.preparedQuery, name: name)))
        }
        try set("emptied", token: "")
        #expect(try restore(saved).count == (revivesTokens ? 0 : 2))
        let found = try live.read { try $0.objects(.preparedQuery).map(\.object) }
        let lending = found.filter { $0.value.count > 13 }.map(\.name)
        #expect(lending == (revivesTokens ? ["deleted", "emptied", "kept"] : ["kept"]))
        #expect(found.count == (revivesTokens ? 4 : 3))
    }

    @Test func `another cluster's query stays deleted once it was deleted here`() throws {
        let (other, value) = (try Self.cluster("other"), [1] + Array(#"{"Token":"secret"}"#.utf8))
        try other.apply(.object(.set(StoredObject(.preparedQuery, name: "q", value: value))))
        let saved = try save(other)
        #expect(try restore(saved).isEmpty)
        try live.apply(.object(.delete(.preparedQuery, name: "q")))
        #expect(try live.read { try $0.turn(of: .object) } == 0, "queries push out no policy")
        #expect(try restore(saved) == ["stays deleted: prepared query q"])
        #expect(try live.read { try $0.objects(.preparedQuery) }.isEmpty)
    }

    @Test(arguments: ["value", long])
    func `no restore lowers a LockIndex`(value: String) throws {
        try live.openConsulSession("a")
        try live.key(.set, "lock", value)
        let (saved, past) = (try save(live), try StateFixture(copying: live))
        for _ in 0..<3 {
            try live.key(.lock, "lock", session: "a")
            try live.key(.unlock, "lock", session: "a")
        }
        _ = try live.read {
            try past.machine.repeatRevocations(of: $0, revivesTokens: false, lists: nil)
        }
        try restore(saved)
        for state in [live, past] {
            let key = try #require(try state.entry("lock"))
            #expect(key.lockIndex == 3 && key.value == Array(value.utf8))
        }
    }
}
