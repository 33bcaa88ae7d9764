// swift-format-ignore
/// Roost's own endpoints for znodes, history and the console. `RoostAPI` serves them.
package enum RoostEndpoint: CaseIterable, Sendable {
    case changes, history, undo, rewind, deletion, search, subtree
    case znodes, znode, znodeACL, znodeChildren
    case sessions, heldBySession, expireSession, disconnectSession
    case locks, keys, openAPI, overview, load
    case services, nodes, instances, checks

    private typealias Row = EndpointRow

    var row: EndpointRow {
        switch self {
        case .changes: Row("/v1/roost/changes", methods: .get, about: .keys,
            rate: .read("History.Follow"), agents: .passed, audit: .path,
            caching: .relayed(isStream: true), body: .unused)
        case .history: Row("/v1/roost/history", methods: .get, about: .keys,
            rate: .read("History.List"), agents: .passed, audit: .path,
            caching: .relayed(isStream: false), body: .unused)
        case .undo: Row("/v1/roost/undo", methods: [.get, .put], about: .keys,
            rate: .named(read: "History.List", write: "History.Undo"), agents: .passed,
            audit: .path, caching: .never, body: .unused, flags: .refusesFilter,
            parameters: [.put: "entry missing cas overwrite values limit"])
        case .rewind: Row("/v1/roost/rewind", methods: [.get, .put, .post], about: .keys,
            rate: .named(read: "History.List", write: "History.Undo"), agents: .passed,
            audit: .path, caching: .never, body: .excerpt, flags: .refusesFilter,
            parameters: [
                .put: "key prefix znode service exact to missing cas overwrite values limit",
                .post: "prefix znode dry-run missing cas overwrite lists values limit"])
        case .deletion: Row("/v1/roost/deletion", methods: [.get, .put], about: .keys,
            rate: .named(read: "History.List", write: "History.Undo"), agents: .passed,
            audit: .path, caching: .never, body: .unused, flags: .refusesFilter,
            parameters: [.put: "key prefix znode service exact cas limit"])
        case .search: Row("/v1/roost/search", methods: .get, about: .keys,
            rate: .read("Search.List"), agents: .passed, audit: .path, caching: .byClient,
            body: .unused, flags: .refusesFilter)
        case .subtree: Row("/v1/roost/subtree", methods: [.get, .put], about: .znodes,
            rate: .named(read: "Znode.Get", write: "Znode.Apply"), agents: .passed, audit: .export,
            caching: .never, body: .znode, flags: [.ignoresDefaultPolicy, .refusesFilter],
            parameters: [.put: "path dry-run"])
        // Exempt, because `roost tree` reads its pages without a pause.
        case .znodes: Row("/v1/roost/znodes", methods: .get, about: .znodes, rate: .exempt,
            agents: .refused, audit: .export, caching: .byClient, body: .unused,
            flags: .ignoresDefaultPolicy)
        case .znode: Row("/v1/roost/znode", methods: [.get, .put, .delete, .post], about: .znodes,
            rate: .named(read: "Znode.Get", write: "Znode.Apply"), agents: .passed, audit: .znode,
            caching: .byClient, body: .znode, flags: .ignoresDefaultPolicy,
            parameters: [.post: "path parents sequential numbered", .put: "path version cas",
            .delete: "path version cas recurse"])
        case .znodeACL: Row("/v1/roost/znode/acl", methods: .put, about: .znodes,
            rate: .named(read: "Znode.Get", write: "Znode.Apply"), agents: .passed, audit: .znode,
            caching: .never, body: .znode, flags: .ignoresDefaultPolicy,
            parameters: [.put: "path version"])
        case .znodeChildren: Row("/v1/roost/znode/children", methods: .get, about: .znodes,
            rate: .read("Znode.Get"), agents: .passed, audit: .znode, caching: .byClient,
            body: .unused, flags: [.ignoresDefaultPolicy, .refusesFilter])
        case .sessions: Row("/v1/roost/sessions", methods: .get, about: .sessions,
            rate: .read("Session.List"), agents: .passed, audit: .path, caching: .byClient,
            body: .unused, flags: .refusesFilter)
        case .heldBySession: Row("/v1/roost/sessions/held", methods: .get, about: .sessions,
            rate: .read("Session.List"), agents: .passed, audit: .path, caching: .byClient,
            body: .unused, flags: .refusesFilter)
        case .expireSession: Row("/v1/roost/sessions/expire", methods: .put, about: .znodes,
            rate: .write("Session.Apply"), agents: .passedIfGuarded, audit: .path, caching: .never,
            body: .unused, flags: .ignoresDefaultPolicy, parameters: [.put: "id"])
        case .disconnectSession: Row("/v1/roost/sessions/disconnect", methods: .put, about: .znodes,
            rate: .write("Session.Apply"), agents: .passedIfGuarded, audit: .path, caching: .never,
            body: .unused, flags: .ignoresDefaultPolicy, parameters: [.put: "id"])
        case .locks: Row("/v1/roost/locks", methods: .get, about: .sessions,
            rate: .read("Session.List"), agents: .passed, audit: .path, caching: .byClient,
            body: .unused, flags: .refusesFilter)
        case .keys: Row("/v1/roost/keys", methods: .get, about: .keys, rate: .read("KVS.ListKeys"),
            agents: .passed, audit: .path, caching: .byClient, body: .unused,
            flags: [.readOptions, .refusesFilter])
        case .openAPI: Row("/v1/roost/openapi.json", methods: .get, about: .status, rate: .exempt,
            agents: .passed, audit: .path, caching: .byClient, body: .unused,
            flags: [.local, .stateless])
        case .overview: Row("/v1/roost/overview", methods: .get, about: .members, rate: .exempt,
            agents: .passed, audit: .path, caching: .byClient, body: .unused, flags: .admin)
        case .load: Row("/v1/roost/load", methods: .get, about: .members, rate: .exempt,
            agents: .passed, audit: .path, caching: .byClient, body: .unused, flags: .admin)
        case .services: Row("/v1/roost/services", methods: .get, about: .catalog,
            rate: .read("Internal.ServiceDump"), agents: .passed, audit: .path, caching: .byClient,
            body: .unused, flags: [.catalogRead, .refusesFilter])
        case .nodes: Row("/v1/roost/nodes", methods: .get, about: .catalog,
            rate: .read("Internal.NodeDump"), agents: .passed, audit: .path, caching: .byClient,
            body: .unused, flags: [.catalogRead, .refusesFilter])
        case .instances: Row("/v1/roost/instances", methods: .get, about: .catalog,
            rate: .read("Health.ServiceNodes"), agents: .passed, audit: .path, caching: .byClient,
            body: .unused, flags: [.catalogRead, .refusesFilter])
        case .checks: Row("/v1/roost/checks", methods: .get, about: .catalog,
            rate: .read("Health.ChecksInState"), agents: .passed, audit: .path, caching: .byClient,
            body: .unused, flags: [.catalogRead, .refusesFilter])
        }
    }
}
