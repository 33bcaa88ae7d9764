import Bytes
package import ConsulServer
package import LogCommands
package import Raft
package import Replica
package import StateMachine

/// The commands that move a dead server's services to living servers. Its driver applies `command`
/// and reports the outcome, until none is left.
///
/// A command only names services. The applier moves their current rows, and chooses their nodes.
package struct RescuePlan: Sendable {
    /// Whether the services have checks that their new servers have to run.
    package let hasProbes: Bool
    private let origin: ServicePlace
    private let others: [ServicePlace]
    private var services: ArraySlice<StrandedService> = []
    /// Takes the place of `services` below level 13.
    private var planned: PlannedMoves?
    /// The most services that one entry of the log names.
    private static let groupCount = 64
    /// The most bytes of the IDs in an entry that names several services.
    private static let groupBytesMax = 256 << 10
    /// The most plans that a driver makes without a pause, while they are outdated.
    package static let attemptsMax = 3

    /// This server is the first choice as the new place.
    /// - Parameter status: this server's.
    package init(
        from dead: NodeID,
        at origin: ServerPlace,
        status: ReplicaStatus,
        _ view: borrowing StateView
    ) throws(StateError) {
        let living = status.servers.filter { $0.node != dead && !$0.name.isEmpty }
        self.origin = origin.forServices
        others =
            (living.filter { $0.node == status.node } + living.filter { $0.node != status.node })
            .map { ServerPlace($0).forServices }
        let movable = try origin.movableServices(to: others, in: view)
        hasProbes = movable.contains(where: \.hasProbes)
        let level = try view.summary.level
        guard level >= .thirteen else {
            planned = try PlannedMoves(movable, from: self.origin, at: level, view)
            return
        }
        let place = self.origin
        services = ArraySlice(
            movable.map(\.service.definition).map {
                StrandedService(id: $0.id, machine: place.machine(storedAs: $0.machine))
            }
        )
    }

    /// Whether a move failed because its service had changed, which happens only below level 13. A
    /// new plan may then move it.
    package var isOutdated: Bool { planned?.isOutdated == true }

    package var command: [UInt8]? {
        guard !services.isEmpty else { return planned?.command }
        let nobody = ServiceOwner(machine: "")
        let command = ChangeService(.rescue(group), of: nobody, at: origin, others: others)
        return command.encode(CommandHeader(level: .thirteen))
    }

    private var group: [StrandedService] {
        var bytes = 0
        let fitting = services.prefix(Self.groupCount).prefix { service in
            defer { bytes += service.id.bytes.count }
            return bytes == 0 || bytes + service.id.bytes.count <= Self.groupBytesMax
        }
        return Array(fitting)
    }

    /// An entry of much work leaves its last services to the next one.
    package mutating func applied(_ outcome: Outcome) {
        planned?.applied(outcome)
        guard case .consul(.rescued(let count)) = outcome else { return services = [] }
        services = services.dropFirst(count)
    }
}
