internal import Bytes
internal import LogCommands

/// The instances that an entry has touched. They are recorded at its end, each once and as the
/// entry left it: a registration writes node, service and checks one by one.
struct CatalogChanges {
    /// The touched nodes, in the order in which they were first touched.
    private(set) var nodes: [Node] = []
    /// The positions in `nodes` by lower-case name. The first node is not listed.
    private var places: [ByteString: Int] = [:]
    /// The memory for the touched instances, and for the checks of one instance. An entry that
    /// needs more is recorded without its changes.
    let bytesMax: Int
    private var bytes = 0

    /// The heap that a touched instance takes in addition to its names.
    private static let instanceBytes = 256

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    /// Whether some touched instances are missing in `nodes`.
    var isIncomplete: Bool { bytes > bytesMax }

    /// The names by which clients know an instance on its node.
    typealias Instance = (name: ByteString, id: ByteString)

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
        var instances: [ByteString: Before<Instance>] = [:]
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
        let before = old.map { Before<Instance>.present(($0.definition.name, $0.definition.id)) }
        touch(id, at: place(of: node), was: before ?? .missing)
    }

    /// Notes that a check is written or removed, or leaves its service.
    mutating func touch(check: CheckDefinition) {
        let place = place(of: check.node)
        if check.serviceID.bytes.isEmpty { return nodes[place].isWhole = true }
        touch(check.serviceID, at: place, was: .unchanged)
    }

    private mutating func touch(_ id: ByteString, at place: Int, was old: Before<Instance>) {
        guard !isIncomplete else { return }
        let id = id.lowercased
        switch nodes[place].instances[id] {
        case nil:
            nodes[place].ids.append(id)
            bytes += Self.instanceBytes + 2 * id.bytes.count
        case .unchanged: break
        case .missing, .present: return
        }
        if case .present(let instance) = old { bytes += instance.name.bytes.count }
        nodes[place].instances[id] = old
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
