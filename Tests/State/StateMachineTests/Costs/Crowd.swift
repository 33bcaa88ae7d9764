import Bytes
import LMDB
import LogCommands
import StateMachine

/// A state in which many rows depend on one thing.
enum Crowd: Hashable {
    /// One session's ephemeral znodes with long names below /p, and /values with 30 children that
    /// grow with the count.
    case znodes
    /// Keys below k/ that the session "s" holds, half of them with long names, and its queries.
    case locks(SessionBehavior)
    /// The tombstones and lock-delays that the end of that session leaves.
    case tombstones
    /// The live agent "n1" with many instances, checks and sessions.
    case catalog
    /// The same instances at the last level without indexes.
    case unindexedCatalog
    /// The tokens and binding rules of the auth method "m".
    case logins
    /// The catalog, and a restore of it that lacks only its last step. From level 13 on there are
    /// also held keys and ephemeral znodes, which survive the restore.
    case staged

    static let padding = String(repeating: "x", count: 8_000)

    private static func long(_ prefix: String, _ number: Int) -> ByteString {
        ByteString("\(prefix)\(padding)\(number)")
    }

    func state(count: Int, level: ClusterLevel = .newest) throws -> StateFixture {
        let state = try StateFixture(isBuffered: true)
        try state.machine.raiseLevel(to: self == .unindexedCatalog ? .two : level)
        state.index = state.machine.summary.appliedIndex
        var health = state.check(CheckDefinition.ofAgent)
        health.ttlMilliseconds = 10_000
        try state.register("n1", service: state.web(), checks: [health])
        switch self {
        case .znodes: try addZnodes(count, to: state)
        case .locks(let behavior): try addLocks(count, behavior: behavior, to: state)
        case .tombstones:
            try addLocks(count, behavior: .delete, to: state)
            try state.apply(.destroyConsulSession(DestroyConsulSession(id: "s")))
        case .catalog, .unindexedCatalog: try addCatalog(count, to: state)
        case .logins: try addLogins(count, to: state)
        case .staged:
            try addCatalog(count, to: state)
            if level >= .thirteen { try addHoldings(count, to: state) }
            try stageOwnRows(in: state)
        }
        state.time += 3_600_000
        // Only rows that a run has saved leave deletion marks.
        try state.checkpointer?.beginRun()
        return state
    }

    private func addZnodes(_ count: Int, to state: StateFixture) throws {
        try state.openSession()
        for path in ["/p", "/values", "/zookeeper/quota/p"] { try state.create(path) }
        for number in 0..<count {
            let create = CreateOperation(path: Self.long("/p/", number), data: [], flags: 1)
            try state.znode(.createZnode(create, .none), session: StateFixture.session)
        }
        for number in 0..<30 {
            try state.create("/values/\(number)", String(repeating: "v", count: 30 * count))
        }
    }

    private func addLocks(_ count: Int, behavior: SessionBehavior, to state: StateFixture) throws {
        try state.openConsulSession("s", behavior: behavior)
        let value = Array(Self.padding.utf8.prefix(1_000))
        for number in 0..<count {
            try state.key(.lock, "k/\(Self.padding)\(number)", session: "s")
            try state.key(.lock, "k/\(number)\(Self.padding.prefix(400))", session: "s")
            let name = ByteString("q\(number)")
            let query = StoredObject(.preparedQuery, name: name, value: value, session: "s")
            try state.apply(.object(.set(query)))
        }
    }

    private func addCatalog(_ count: Int, to state: StateFixture) throws {
        let text = ByteString(String(Self.padding.prefix(1_000)))
        for number in 0..<count {
            let id = ByteString("i\(number)")
            var check = state.check(id, service: "web")
            check.output = text
            try state.register("n1", service: state.web(id), checks: [check])
            let named = ServiceDefinition(id: ByteString("n\(number)"), name: Self.long("", number))
            try state.register("n1", service: named)
            let session = SessionDefinition(
                id: id,
                name: text,
                node: "n1",
                nodeChecks: [CheckDefinition.ofAgent]
            )
            try state.apply(.createConsulSession(CreateConsulSession(session)))
        }
    }

    /// Gives each session of the catalog a key, and as many ZooKeeper sessions a znode each.
    private func addHoldings(_ count: Int, to state: StateFixture) throws {
        let value = String(Self.padding.prefix(1_000))
        for number in 0..<count {
            try state.key(.lock, "k/\(number)", value, session: ByteString("i\(number)"))
            let session = SessionID(Int64(1_000_000 + number))
            try state.openSession(session)
            try state.create("/e\(number)", value, flags: 1, session: session)
        }
    }

    private func addLogins(_ count: Int, to state: StateFixture) throws {
        let method = AuthMethodDefinition(name: "m", type: "jwt")
        try state.apply(.acl(.setAuthMethod(method, isNew: true)))
        for number in 0..<count {
            let id = ByteString("a\(number)")
            var token = TokenDefinition(accessor: id, secret: ByteString("s\(number)"))
            (token.authMethod, token.description) = ("m", Self.long("", number))
            try state.apply(.acl(.writeToken(WriteToken(token, isNew: true, ttlMilliseconds: 1))))
            let rule = BindingRuleDefinition(id: id, authMethod: "m")
            try state.apply(.acl(.setBindingRule(rule, isNew: true)))
        }
    }

    private func stageOwnRows(in state: StateFixture) throws {
        var source = try RestoreSource(state.environment, state.tables, scope: .everything)
        var steps = [source.beginning]
        while let rows = try source.nextPiece() {
            steps.append(.stage(number: UInt64(steps.count - 1), rows: rows))
        }
        for step in steps { try state.apply(.restore(RestoreCommand(id: 1, step))) }
    }
}
