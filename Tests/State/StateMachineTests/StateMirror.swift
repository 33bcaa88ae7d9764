import Bytes
import ChangeRecords
import LogCommands
import StateMachine
import Testing

/// What a client knows of the state: read once, and then kept by change records alone.
struct StateMirror: Equatable {
    struct Znode: Equatable {
        var data: [UInt8]?
        var stat: Stat
        var accessList: [ACLEntry]

        /// What children do to their parent's stat is no change of it.
        init(data: [UInt8]?, stat: Stat, accessList: [ACLEntry]) {
            (self.data, self.stat, self.accessList) = (data, stat, accessList)
            (self.stat.cversion, self.stat.childCount, self.stat.pzxid) = (0, 0, 0)
        }
    }

    var keys: [ByteString: KeyRecord] = [:]
    var znodes: [ByteString: Znode] = [:]
    /// By the service in lower case, the node and the ID: a map for each service's stream.
    var instances: [[ByteString]: ServiceInstance] = [:]

    init(_ state: StateFixture) throws {
        for key in try state.tree("").keys { keys[ByteString(key)] = try state.entry(key) }
        var paths = ["/"]
        while let path = paths.popLast() {
            znodes[ByteString(path)] = try Self.znode(path, in: state)
            paths += try state.children(path).map { (path == "/" ? "" : path) + "/" + $0 }
        }
        for instance in try state.read({ try $0.instances(of: $0.allServices()) }) {
            let (service, node) = (instance.service.definition, instance.node.definition)
            instances[[service.name.lowercased, node.name, service.id]] = instance
        }
    }

    private static func znode(_ path: String, in state: StateFixture) throws -> Znode? {
        guard let stat = try state.stat(path) else { return nil }
        let bytes = Array(path.utf8)
        let list: [ACLEntry] = try state.read { view in
            guard let znode = try view.znode(bytes.rawSpan) else { return [] }
            return try view.aclEntries(znode.acl)
        }
        return Znode(data: try state.data(path), stat: stat, accessList: list)
    }

    /// Also checks what the event says of the version before.
    mutating func apply(_ event: ChangeEvent, previousBefore: UInt64) throws {
        switch event.subject {
        case .key(let change): try apply(change, at: event.index, previousBefore: previousBefore)
        case .znode(let change): try apply(change, event.action, previousBefore: previousBefore)
        case .service(let change):
            let name = [change.name.lowercased, change.node, change.id]
            try #require(change.instance != nil || instances[name] != nil, "\(change)")
            instances[name] = change.instance.map { ServiceInstance($0) }
        }
    }

    private mutating func apply(
        _ change: KeyChange,
        at index: UInt64,
        previousBefore: UInt64
    ) throws {
        let old = keys[change.key]
        try #require(change.version != nil || old != nil)
        try #require(change.previousIndex == old?.modifyIndex ?? 0)
        let carried = old.flatMap { $0.modifyIndex < previousBefore ? $0 : nil }
        try #require(change.previous?.value == carried?.value)
        try #require(change.previous?.flags == carried?.flags)
        keys[change.key] = change.version.map {
            KeyRecord(
                key: change.key,
                value: $0.value,
                flags: $0.flags,
                createIndex: $0.createIndex,
                modifyIndex: index,
                lockIndex: $0.lockIndex,
                session: $0.session
            )
        }
    }

    private mutating func apply(
        _ change: ZnodeVersion,
        _ action: ChangeAction,
        previousBefore: UInt64
    ) throws {
        let old = znodes[change.path]
        try #require((old == nil) == (action == .create))
        try #require(change.previousIndex == old?.stat.mzxid ?? 0)
        let isCarried = [.set, .delete].contains(action) && change.previousIndex < previousBefore
        try #require((change.previous != nil) == isCarried)
        if isCarried { try #require(change.previous?.value == old?.data) }
        if action == .delete { try #require(change.accessList == old?.accessList) }
        let data = action == .acl && change.lacksData ? old?.data : change.data
        let new = Znode(data: data, stat: change.stat, accessList: change.accessList)
        znodes[change.path] = action == .delete ? nil : new
    }
}
