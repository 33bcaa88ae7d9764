import Bytes
import ConsulProtocol
import JSON
import LogCommands
import StateMachine

/// The health of a row in a page, in the order of the rows.
enum Health: Int, CaseIterable, Comparable, Sendable {
    case critical, warning, maintenance, passing

    /// Consul accepts any status; an unknown one is not passing, but keeps its place in DNS.
    init(_ check: CheckOutline) {
        switch check.status {
        case .passing: self = .passing
        case .critical: self = Maintenance.isCheckID(check.id) ? .maintenance : .critical
        default: self = .warning
        }
    }

    var word: String { ["critical", "warning", "maintenance", "passing"][rawValue] }

    /// Of something that has checks of both kinds. What is in maintenance is expected to fail.
    func joined(with other: Health) -> Health {
        self == .maintenance || other == .maintenance ? .maintenance : min(self, other)
    }

    static func < (left: Health, right: Health) -> Bool { left.rawValue < right.rawValue }
}

/// Numbers of rows by their health.
struct HealthCounts {
    private var counts = [Int](repeating: 0, count: Health.allCases.count)

    subscript(health: Health) -> Int {
        get { counts[health.rawValue] }
        set { counts[health.rawValue] = newValue }
    }

    var worst: Health { Health.allCases.first { self[$0] > 0 } ?? .passing }

    func write(as name: String, to json: inout JSONWriter) {
        json.name(name)
        json.beginObject()
        json.member("Critical", self[.critical])
        json.member("Warning", self[.warning])
        json.member("Maintenance", self[.maintenance])
        json.member("Passing", self[.passing])
        json.endObject()
    }
}

/// The nodes and instances that have a check which is not passing.
struct FailingChecks {
    /// By node and by the service's ID, both in lower case; the empty ID is the node itself.
    private var nodes: [ByteString: [ByteString: Health]] = [:]

    /// - Parameter node: nil: all.
    init(on node: ByteString?, in view: borrowing StateView) throws(StateError) {
        var nodes: [ByteString: [ByteString: Health]] = [:]
        try view.forEachCheck(on: node, skippingPassing: true) { check in
            let (node, id) = (check.node.lowercased, check.serviceID.lowercased)
            let before = nodes[node]?[id] ?? .passing
            nodes[node, default: [:]][id] = before.joined(with: Health(check))
        }
        self.nodes = nodes
    }

    func health(ofNode name: ByteString) -> Health { nodes[name.lowercased]?[""] ?? .passing }

    func health(of instance: InstanceOutline) -> Health {
        guard let failing = nodes[instance.node.lowercased] else { return .passing }
        return (failing[""] ?? .passing).joined(with: failing[instance.id.lowercased] ?? .passing)
    }
}
