import ConsulACL

// swift-format-ignore
/// The rows of prepared queries, config entries, coordinates, and the mesh that is off.
enum DiscoveryRoutes {
    static let all: [Route] = [queries, entries, coordinates, mesh, intentions].flatMap { $0 }

    private static let queries: [Route] = [
        Route(["/v1/query"], methods: [.get, .post],
            needs: .decoded(PreparedQueryHandler.requirement), flags: .stateRead,
            decode: PreparedQueryHandler.decodeGeneral, handler: PreparedQueryHandler.handle),
        Route(["/v1/query/"], methods: [.get, .put, .delete],
            needs: .decoded(PreparedQueryHandler.requirement), flags: .stateRead,
            decode: PreparedQueryHandler.decodeSpecific, handler: PreparedQueryHandler.handle),
    ]

    private static let entries: [Route] = [
        Route(["/v1/config"], methods: .put, needs: .decoded(ConfigEntryHandler.requirement),
            decode: ConfigEntryHandler.decodeWrite, handler: ConfigEntryHandler.handle),
        Route(["/v1/config/"], methods: [.get, .delete],
            needs: .decoded(ConfigEntryHandler.requirement),
            decode: ConfigEntryHandler.decodePath, handler: ConfigEntryHandler.handle),
    ]

    private static let coordinates: [Route] = [
        Route(["/v1/coordinate/datacenters"], methods: .get, needs: .nothing,
            respond: CoordinateHandler.datacenters),
        Route(["/v1/coordinate/nodes"], needs: .rows(of: .node),
            flags: .stateRead, query: CoordinateHandler.nodes),
        Route(["/v1/coordinate/node/"], needs: .read(.node, on: .suffix),
            flags: .stateRead, query: CoordinateHandler.node),
        Route(["/v1/coordinate/update"], methods: .put,
            needs: .decoded(CoordinateHandler.requirement), flags: .errorsBeforeToken,
            decode: CoordinateHandler.decode, handler: CoordinateHandler.update),
        // An agent's own, which no rate limits.
        Route(["/v1/roost/agents/coordinate"], methods: .put,
            needs: .decoded(CoordinateHandler.requirement), flags: .local,
            decode: CoordinateHandler.decode, handler: CoordinateHandler.update),
        Route(["/v1/roost/agents/landmarks"], methods: .get, needs: .nothing,
            flags: [.local, .stateless], respond: CoordinateHandler.landmarks),
    ]

    private static let mesh: [Route] = [
        Route(["/v1/health/connect/"], needs: .rows(of: .service),
            flags: .catalogRead, query: MeshHandler.nativeHealth),
        Route(["/v1/catalog/connect/"], needs: .rows(of: .service),
            flags: .catalogRead, query: MeshHandler.nativeInstances),
        Route(["/v1/health/ingress/"], needs: .rows(of: .service),
            flags: .catalogRead, query: MeshHandler.ingress),
        Route(["/v1/catalog/gateway-services/"], needs: .read(.service, on: .suffix),
            flags: .stateRead, query: MeshHandler.gatewayServices),
        Route(["/v1/internal/ui/gateway-services-nodes/", "/v1/internal/ui/gateway-intentions/"],
            needs: .read(.service, on: .suffix), flags: .stateRead, query: MeshHandler.emptyList),
        Route(["/v1/exported-services", "/v1/internal/ui/exported-services"],
            needs: .read(.mesh), flags: .stateRead, query: MeshHandler.emptyList),
        Route(["/v1/peerings"], needs: .read(.peering),
            flags: .stateRead, query: MeshHandler.emptyList),
        Route(["/v1/peering/"], methods: [.get, .delete], needs: .readOrWrite(.peering),
            respond: MeshHandler.peering),
        Route(["/v1/peering/token", "/v1/peering/establish"], methods: .post,
            needs: .write(.peering), respond: MeshHandler.disabled),
        Route(["/v1/connect/ca/roots"], methods: .get, needs: .rows(of: .mesh),
            respond: MeshHandler.disabledRead),
        Route(["/v1/connect/ca/configuration"], methods: [.get, .put], needs: .rows(of: .mesh),
            respond: MeshHandler.disabled),
        Route(["/v1/agent/connect/ca/roots", "/v1/agent/connect/ca/leaf/",
            "/v1/internal/ui/service-topology/"],
            methods: .get, needs: .rows(of: .mesh), respond: MeshHandler.disabled),
        Route(["/v1/internal/service-virtual-ip"], methods: .put, needs: .write(.mesh),
            respond: MeshHandler.disabled),
        Route(["/v1/discovery-chain/"], methods: [.get, .post], needs: .rows(of: .mesh),
            respond: MeshHandler.discoveryChain),
    ]

    private static let intentions: [Route] = [
        Route(["/v1/connect/intentions"], methods: [.get, .post], needs: .rows(of: .intention),
            handler: IntentionHandler.list),
        Route(["/v1/connect/intentions/match"], methods: .get,
            needs: .decoded(IntentionHandler.requirement),
            decode: IntentionHandler.decodeMatch, handler: IntentionHandler.match),
        Route(["/v1/connect/intentions/check"], methods: .get,
            needs: .decoded(IntentionHandler.requirement),
            decode: IntentionHandler.decodeCheck, handler: IntentionHandler.check),
        Route(["/v1/connect/intentions/"], methods: [.get, .put, .delete],
            needs: .rows(of: .intention), respond: IntentionHandler.one),
        Route(["/v1/agent/connect/authorize"], methods: .post,
            needs: .decoded(IntentionHandler.requirement),
            decode: IntentionHandler.decodeConnection, handler: IntentionHandler.authorize),
    ]
}
