internal import Bytes
internal import LogCommands

/// The instances that an entry has touched. They are recorded at its end, each once and as the
/// entry left it: a registration writes node, service and checks one by one.
struct CatalogChanges {
    /// The touched nodes, in the order in which they were first touched.
    private(set) var nodes: [Node] = []
    /// The positions in `nodes` by lower-case name. The first node is not listed.
    private var places: [ByteString: Int] = [:]

    /// What was there before the entry.
    enum Before<Value> {
        /// The entry has not written it.
        case unchanged
        case missing
        case present(Value)
    }

    struct Node {
        let name: ByteString
        /// How the node's name was spelled before the entry.
        var before = Before<ByteString>.unchanged
        /// The node or one of its own checks changed, which concerns all its instances.
        var isWhole = false
        /// The lower-case IDs of the touched instances, in the order in which they were first
        /// touched.
        var ids: [ByteString] = []
        var instances: [ByteString: Before<ServiceDefinition>] = [:]

        fileprivate mutating func touch(_ id: ByteString, was old: Before<ServiceDefinition>) {
            let id = id.lowercased
            switch instances[id] {
            case nil: ids.append(id)
            case .unchanged: break
            case .missing, .present: return
            }
            instances[id] = old
        }
    }

    /// Notes that a node is written or removed.
    mutating func touch(node name: ByteString, was old: NodeRecord?) {
        let place = place(of: name)
        nodes[place].isWhole = true
        guard case .unchanged = nodes[place].before else { return }
        nodes[place].before = old.map { .present($0.definition.name) } ?? .missing
    }

    /// Notes that an instance is written or removed.
    mutating func touch(instance id: ByteString, node: ByteString, was old: ServiceRecord?) {
        let place = place(of: node)
        nodes[place].touch(id, was: old.map { .present($0.definition) } ?? .missing)
    }

    /// Notes that a check is written or removed, or leaves its service.
    mutating func touch(check: CheckDefinition) {
        let place = place(of: check.node)
        if check.serviceID.bytes.isEmpty { return nodes[place].isWhole = true }
        nodes[place].touch(check.serviceID, was: .unchanged)
    }

    private mutating func place(of name: ByteString) -> Int {
        // Most entries concern one node.
        if let first = nodes.first, first.name.equalsIgnoringCase(name) { return 0 }
        if let place = places[name.lowercased] { return place }
        if !nodes.isEmpty { places[name.lowercased] = nodes.count }
        nodes.append(Node(name: name))
        return nodes.count - 1
    }
}
