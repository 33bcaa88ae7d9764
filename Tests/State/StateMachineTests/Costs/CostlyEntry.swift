import Bytes
import LogCommands
import StateMachine

/// A command, and the state in which it costs the most.
struct CostlyEntry {
    let crowd: Crowd
    /// Whether the command works through the crowd. Otherwise its steps must not grow at all.
    let isLinear: Bool
    let command: (StateFixture) throws -> Command

    private static func constant(_ command: Command, in crowd: Crowd) -> [CostlyEntry] {
        [CostlyEntry(crowd: crowd, isLinear: false) { _ in command }]
    }

    private static func linear(_ commands: Command..., in crowd: Crowd) -> [CostlyEntry] {
        commands.map { command in CostlyEntry(crowd: crowd, isLinear: true) { _ in command } }
    }

    /// This switch has no default, so a new kind of command needs its costliest state here.
    static func all(of kind: CommandKind) -> [CostlyEntry] {
        switch kind {
        case .createSession: znodes(.createSession(.init(timeoutMilliseconds: 1, password: [])))
        case .attachSession: znodes(.attachSession(attachment))
        case .closeSession: linear(.closeSession(.init(expired: true, term: 1)), in: .znodes)
        case .createZnode: linear(.createZnode(quotaUsage, .none), in: .znodes)
        case .deleteZnode: linear(.deleteZnode(.init(path: "/values/0"), .none), in: .znodes)
        case .setData: linear(.setData(.init(path: "/values/1", data: []), .none), in: .znodes)
        case .setACL: znodes(.setACL(.init(path: "/p", acl: [.open], version: -1), .none))
        case .checkVersion: znodes(.checkVersion(.init(path: "/p"), .none))
        case .multi: multis
        case .deleteContainer: znodes(.deleteContainer(path: "/p"))
        case .expireZnode: znodes(.expireZnode(path: "/p"))
        case .deleteZnodeTree: linear(.deleteZnodeTree(tree, .none), in: .znodes)
        case .setKey: key(.set)
        case .setKeyIfUnchanged: key(.setIfUnchanged)
        case .lockKey: key(.lock)
        case .unlockKey: key(.unlock)
        case .deleteKey: key(.delete)
        case .deleteKeyIfUnchanged: key(.deleteIfUnchanged)
        case .deleteKeyTree: linear(.key(.init(verb: .deleteTree, key: "k/")), in: .locks(.delete))
        case .transaction: transactions
        case .createConsulSession: catalog(.createConsulSession(.init(.init(id: "t", node: "n1"))))
        case .destroyConsulSession: sessionEnds
        case .register: linear(.register(.init(node: .init(name: "N1"))), in: .catalog)
        case .deregister: deregistrations
        case .updateCheck: linear(.updateCheck(agentFailure), in: .catalog)
        case .changeService: serviceChanges
        case .reapTombstones: linear(.reapTombstones(.init(throughIndex: .max)), in: .tombstones)
        case .initializeTokens: logins(.initializeTokens(.init(accessor: "i", secret: "j")))
        case .bootstrapTokens: logins(.bootstrapTokens(.init(token: token, resetIndex: 0)))
        case .setToken: logins(.setToken(SetToken(token, isNew: true)))
        case .deleteToken: logins(.deleteToken(DeleteToken(accessor: token.accessor)))
        case .writeToken: logins(.acl(.writeToken(WriteToken(token, isNew: true))))
        case .setPolicy: logins(.acl(.setPolicy(.readOnly, isNew: false)))
        case .setRole: logins(.acl(.setRole(.init(id: "r", name: "r"), policies: [], isNew: true)))
        case .setAuthMethod: logins(.acl(.setAuthMethod(method, isNew: false)))
        case .setBindingRule: logins(.acl(.setBindingRule(bindingRule, isNew: true)))
        case .deleteACLObject:
            linear(.acl(.delete(.authMethod, id: "m")), .acl(.reapTokens), in: .logins)
        case .admitMember: catalog(.admitMember(member))
        case .dismissMember: catalog(.dismissMember(RemoveMember(node: 1)))
        case .raiseLevel: linear(.raiseLevel(RaiseLevel(to: .three)), in: .unindexedCatalog)
        case .recordCluster: linear(.recordCluster(cluster), in: .unindexedCatalog)
        case .changeEnsemble: znodes(.changeEnsemble(.setRole(node: 1, isObserver: true)))
        case .changeProtection: logins(.changeProtection(.lower(to: .open)))
        case .setObject: constant(.object(.set(query)), in: .locks(.delete))
        case .deleteObject: constant(.object(.delete(query.kind, name: "q")), in: .locks(.delete))
        case .beginRestore: secondRestore
        case .stageRestore: restore(isLinear: false) { .stage(number: $0, rows: []) }
        case .finishRestore: restore(isLinear: true) { .finish(pieceCount: $0) }
        case .abandonRestore: restore(isLinear: true) { .abandon(ifPieceCount: $0) }
        }
    }

    private static let attachment = AttachSession(timeoutMilliseconds: 1, password: [1, 2, 3])
    private static let quotaUsage = CreateOperation(
        path: "/zookeeper/quota/p/zookeeper_stats",
        data: []
    )
    private static let tree = DeleteTreeOperation(path: "/p", countMax: 100_000)
    private static let agentFailure = UpdateCheck(
        node: "n1",
        checkID: CheckDefinition.ofAgent,
        status: .critical,
        output: ""
    )
    private static let token = TokenDefinition(accessor: "new", secret: "secret")
    private static let method = AuthMethodDefinition(name: "m", type: "jwt")
    private static let bindingRule = BindingRuleDefinition(id: "new", authMethod: "m")
    private static let member = AdmitMember(least: 1, name: "n1", address: "h:1", directoryID: "d")
    private static let cluster = RecordCluster(level: .three, id: "c", members: [])
    private static let query = StoredObject(.preparedQuery, name: "q", value: [], session: "s")

    private static func znodes(_ command: Command) -> [Self] { constant(command, in: .znodes) }
    private static func catalog(_ command: Command) -> [Self] { constant(command, in: .catalog) }
    private static func logins(_ command: Command) -> [Self] { constant(command, in: .logins) }

    private static func key(_ verb: KeyVerb) -> [CostlyEntry] {
        constant(.key(KeyOperation(verb: verb, key: "k/", session: "s")), in: .locks(.delete))
    }

    private static var multis: [CostlyEntry] {
        let deletes = (0..<30).map {
            MultiOperation.delete(.init(path: ByteString("/values/\($0)")))
        }
        let failing = deletes + [.deleteTree(tree), .check(.init(path: "/missing"))]
        return linear(.multi(deletes, .none), .multi(failing, .none), in: .znodes)
    }

    private static var transactions: [CostlyEntry] {
        func transaction(_ verbs: KeyTransactionVerb...) -> Command {
            .transaction(Transaction(verbs.map { .key(.init(verb: $0, key: "k/x")) }))
        }
        let (reading, failing) = (
            transaction(.getTree, .deleteTree), transaction(.get, .deleteTree)
        )
        let removal = Transaction([.node(.delete, NodeDefinition(name: "n1"), index: 0)])
        return linear(reading, failing, .transaction(removal), in: .locks(.delete))
    }

    private static var sessionEnds: [CostlyEntry] {
        let end = Command.destroyConsulSession(DestroyConsulSession(id: "s"))
        return linear(end, in: .locks(.delete)) + linear(end, in: .locks(.release))
    }

    private static var deregistrations: [CostlyEntry] {
        let (node, service) = (Deregister(node: "n1"), Deregister(node: "n1", serviceID: "web"))
        return linear(.deregister(node), .deregister(service), in: .catalog)
    }

    /// A move to a new node that keeps the checks, one that replaces them, and a deregistration.
    private static var serviceChanges: [CostlyEntry] {
        var script = CheckDefinition(node: "", id: "script", status: .passing)
        script.isBoundToMachine = true
        let moves = [false, true].map { replacesChecks in
            let registration = ServiceRegistration(
                node: NodeDefinition(name: "n2"),
                service: ServiceDefinition(id: "web", name: "web"),
                checks: [script],
                replacesChecks: replacesChecks
            )
            return ChangeService.Action.register(registration)
        }
        return (moves + [.deregister("web")]).flatMap { action in
            let command = ChangeService(
                action,
                of: ServiceOwner(machine: "m1"),
                at: ServicePlace(node: "n2", machine: "m2"),
                others: [ServicePlace(node: "n1", machine: "m1")]
            )
            return linear(.changeService(command), in: .catalog)
        }
    }

    /// A restore that begins drops the pieces of one that has stalled.
    private static var secondRestore: [CostlyEntry] {
        let entry = CostlyEntry(crowd: .staged, isLinear: true) { state in
            let source = try RestoreSource(state.environment, state.tables, scope: .everything)
            return .restore(RestoreCommand(id: 2, source.beginning))
        }
        return [entry]
    }

    private static func restore(
        isLinear: Bool,
        step: @escaping (_ pieceCount: UInt64) -> RestoreCommand.Step
    ) -> [CostlyEntry] {
        let entry = CostlyEntry(crowd: .staged, isLinear: isLinear) { state in
            let pieceCount = try state.read { try $0.staging?.pieceCount ?? 0 }
            return .restore(RestoreCommand(id: 1, step(pieceCount)))
        }
        return [entry]
    }
}
