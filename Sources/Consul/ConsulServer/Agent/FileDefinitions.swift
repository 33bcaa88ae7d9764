package import Bytes
package import ConsulProtocol
package import LogCommands
import Replica
package import StateMachine

/// Services and checks that this server's configuration files define. The catalog keeps them under
/// this server's node as it keeps registered ones, marked, so that they go with their definitions.
package struct FileDefinitions: Sendable {
    private let services: [ServiceBody]
    private let checks: [CheckBody]

    package init(services: [ServiceBody], checks: [CheckBody]) {
        self.services = services
        self.checks = checks.map { check in
            var check = check
            if check.id.bytes.isEmpty { check.id = check.name }
            if check.name.bytes.isEmpty { check.name = check.id }
            return check
        }
    }

    var definedServices: [ServiceDefinition] {
        services.map { $0.definition().withTaggedAddresses }
    }

    /// All checks in the files, including those nested in services.
    var definedChecks: [CheckBody] {
        services.flatMap { $0.namedChecks(of: $0.definition().id) } + checks
    }

    package var commands: FileCommands {
        var probes: [ByteString: ByteString] = [:]
        for check in definedChecks {
            let isCommand = !check.probe.arguments.isEmpty
            probes[check.id] = isCommand ? ByteString(check.probe.definitionJSON()) : nil
        }
        return FileCommands(probes: probes)
    }

    /// What the catalog needs to have these definitions and no others of files.
    package struct Difference: Sendable {
        /// Commands, to be applied in their order. Repeated ones change nothing.
        package var commands: [[UInt8]] = []
        /// Whether more has to follow: the state could not be read, or it is at the first level,
        /// which keeps neither the mark nor other checks than TTL.
        package var isPartial = false

        package init(isPartial: Bool = false) { self.isPartial = isPartial }
    }

    package func difference(_ loop: ConsulLoop) throws(StateError) -> Difference {
        let node = loop.place.node
        guard loop.beginReading() else { return Difference(isPartial: true) }
        defer { loop.replica.end() }
        let stored = try loop.replica.read { view throws(StateError) in
            (try view.services(node: node).map(\.definition), try view.checks(node: node))
        }
        let oldChecks = stored.1.map(\.definition)
        var header = CommandHeader()
        header.level = loop.level
        var difference = Difference()
        var wanted: [Register] = []
        for body in services {
            var command = Register(node: SelfRegistration.node(loop.settings), skipNodeUpdate: true)
            let service = body.definition().withTaggedAddresses
            command.service = service
            command.checks = body.namedChecks(of: service.id).map { check in
                definition(of: check, on: loop, stored: oldChecks)
            }
            wanted.append(command)
        }
        if !checks.isEmpty {
            var command = Register(node: SelfRegistration.node(loop.settings), skipNodeUpdate: true)
            command.checks = checks.map { definition(of: $0, on: loop, stored: oldChecks) }
            wanted.append(command)
        }
        let serviceIDs = Set(wanted.compactMap { $0.service?.id })
        let checkIDs = Set(wanted.flatMap { $0.checks.map(\.id) })
        for service in stored.0 where service.isFromFile && !serviceIDs.contains(service.id) {
            let removal = Deregister(node: node, serviceID: service.id)
            difference.commands.append(removal.encode(header))
        }
        for check in oldChecks where check.isFromFile && !checkIDs.contains(check.id) {
            difference.commands.append(Deregister(node: node, checkID: check.id).encode(header))
        }
        for var command in wanted {
            command.service?.isFromFile = true
            for position in command.checks.indices { command.checks[position].isFromFile = true }
            if header.level < .two {
                difference.isPartial = true
                command.checks.removeAll { $0.probe != nil }
            }
            difference.commands.append(command.encode(header))
        }
        if wanted.contains(where: { $0.checks.contains { $0.probe != nil } }) {
            loop.services.runChecks()
        }
        return difference
    }

    private func definition(
        of check: CheckBody,
        on loop: ConsulLoop,
        stored: [CheckDefinition]
    ) -> CheckDefinition {
        let old = stored.first { $0.id == check.id }
        return AgentCheckDefinition.make(check, on: loop.place.node, old: old, limits: loop.limits)
    }
}

/// The checks of this server's files that are commands.
///
/// The catalog's mark alone does not show that a command is this server's: it moves with its
/// service to another server, and outlives the file. So a local command is taken from here.
package struct FileCommands: Sendable {
    /// The probes that run commands, by check ID, encoded like `CheckDefinition.probe`.
    fileprivate let probes: [ByteString: ByteString]

    /// What the files say of a check of this server's node; nil: it is not one of their commands.
    package func probe(of check: CheckDefinition) -> ByteString? {
        check.isFromFile ? probes[check.id] : nil
    }
}

extension ServiceDefinition {
    /// Field 22: present if a configuration file of the node's server defines the service.
    fileprivate var isFromFile: Bool {
        get { optional[22] != nil }
        set { optional[22] = newValue ? "1" : nil }
    }
}

extension CheckDefinition {
    /// Field 22: present if a configuration file of the node's server defines the check.
    fileprivate var isFromFile: Bool {
        get { optional[22] != nil }
        set { optional[22] = newValue ? "1" : nil }
    }
}
