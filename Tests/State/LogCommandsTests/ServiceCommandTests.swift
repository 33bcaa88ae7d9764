import Bytes
import LogCommands
import Testing

@Suite struct ServiceCommandTests {
    private static var check: CheckDefinition {
        var check = CheckDefinition(node: "", id: "c", status: .warning, serviceID: "web")
        check.isBoundToMachine = true
        return check
    }

    static let registration = command(
        .register(
            ServiceRegistration(
                node: NodeDefinition(name: "n1"),
                service: ServiceDefinition(id: "web", name: "web", tags: ["a"]),
                checks: [check],
                replacesChecks: true
            )
        )
    )

    /// Each action, and whether a full disk takes it.
    static let actions: [(ChangeService.Action, Bool)] = [
        (registration.action, false), (.deregister("web"), true), (.setCheck(check, .stays), false),
        (.removeCheck("c"), true), (.updateCheck(check), false),
        (.rescue([StrandedService(id: "web", machine: "m")]), false),
    ]

    private static func command(_ action: ChangeService.Action) -> ChangeService {
        ChangeService(
            action,
            of: ServiceOwner(machine: "m", node: "n2", address: "10.0.0.7"),
            at: ServicePlace(node: "n1", machine: "m1"),
            others: [ServicePlace(node: "n2", machine: "m2", isMember: false)],
            acceptedAtMilliseconds: 1_700_000_000_000,
            isDelayed: true
        )
    }

    @Test(arguments: actions)
    func `each action is read back, described, and refused if it is cut`(
        action: ChangeService.Action,
        freesRoom: Bool
    ) throws {
        let command = Self.command(action)
        let payload = command.encode(CommandHeader())
        #expect(try Command.decode(payload.rawSpan).command == .changeService(command))
        #expect(Command.freesRoom(payload) == freesRoom)
        let fields = try CommandSummary(decoding: payload.rawSpan).fields
        #expect(fields.contains { $0.name == "action" })
        #expect(fields.contains(.init("service", "web")) || fields.contains(.init("check", "c")))
        for count in 0..<payload.count {
            let cut = Array(payload.prefix(count))
            #expect(throws: CommandError.self) { _ = try Command.decode(cut.rawSpan) }
        }
    }
}
