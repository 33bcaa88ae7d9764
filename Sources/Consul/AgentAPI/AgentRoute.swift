import ConsulACL
package import ConsulProtocol

/// The routes that each server and agent answers by itself: those below /v1/agent/, and its events.
package enum AgentRoute: CaseIterable, Sendable {
    case identity, version, host, metrics, reload, leave, join, token, members, forceLeave
    case monitor, metricsStream, events
    case services, service, healthByID, healthByName
    case serviceRegister, serviceDeregister, serviceMaintenance, maintenance
    case checks, checkRegister, checkDeregister, checkPass, checkWarn, checkFail, checkUpdate

    /// The right that a route needs. `AgentRequirement` finds the names.
    enum Right {
        /// The route needs no right, and ignores the token.
        case nothing
        /// The route needs this `agent` right on the node's name.
        case agent(AccessRight.Access)
        case node(AccessRight.Access)
        case `operator`(AccessRight.Access)
        /// The route needs no right, but returns only the rows that the client may read.
        case rows
        /// The route needs this right on the name of the service whose ID is in the path.
        case service(AccessRight.Access)
        /// The route needs the right to read the service whose name is in the path.
        case serviceName
        /// The route needs the right to write the service, or else the node, of the check whose ID
        /// is in the path.
        case check
        /// The route needs the right to write both the new definition and any that it replaces.
        case registration
        /// `operator:write`; for an agent that removes its own node, to write that node.
        case departure
    }

    // swift-format-ignore
    /// The path names its `EndpointRow`.
    private var row: (path: String, right: Right) {
        switch self {
        case .identity:           ("/v1/agent/self", .agent(.read))
        case .version:            ("/v1/agent/version", .nothing)
        case .host:               ("/v1/agent/host", .operator(.read))
        case .metrics:            ("/v1/agent/metrics", .agent(.read))
        case .metricsStream:      ("/v1/agent/metrics/stream", .agent(.read))
        case .monitor:            ("/v1/agent/monitor", .agent(.read))
        case .events:             ("/v1/event/list", .rows)
        case .reload:             ("/v1/agent/reload", .agent(.write))
        case .leave:              ("/v1/agent/leave", .agent(.write))
        case .join:               ("/v1/agent/join/", .agent(.write))
        case .token:              ("/v1/agent/token/", .agent(.write))
        case .members:            ("/v1/agent/members", .rows)
        case .forceLeave:         ("/v1/agent/force-leave/", .departure)
        case .services:           ("/v1/agent/services", .rows)
        case .service:            ("/v1/agent/service/", .service(.read))
        case .healthByID:         ("/v1/agent/health/service/id/", .service(.read))
        case .healthByName:       ("/v1/agent/health/service/name/", .serviceName)
        case .serviceRegister:    ("/v1/agent/service/register", .registration)
        case .serviceDeregister:  ("/v1/agent/service/deregister/", .service(.write))
        case .serviceMaintenance: ("/v1/agent/service/maintenance/", .service(.write))
        case .maintenance:        ("/v1/agent/maintenance", .node(.write))
        case .checks:             ("/v1/agent/checks", .rows)
        case .checkRegister:      ("/v1/agent/check/register", .registration)
        case .checkDeregister:    ("/v1/agent/check/deregister/", .check)
        case .checkPass:          ("/v1/agent/check/pass/", .check)
        case .checkWarn:          ("/v1/agent/check/warn/", .check)
        case .checkFail:          ("/v1/agent/check/fail/", .check)
        case .checkUpdate:        ("/v1/agent/check/update/", .check)
        }
    }

    package var path: String { row.path }
    package var endpoint: Endpoint { Endpoint(path: path) }
    var right: Right { row.right }

    /// Whether it is served whatever token the client sends.
    package var isPublic: Bool { if case .nothing = right { true } else { false } }

    /// An agent answers an unknown path below it by itself.
    package static let prefix = "/v1/agent/"

    private static let byEndpoint = Dictionary(
        uniqueKeysWithValues: allCases.map { ($0.endpoint.index, $0) }
    )

    package init?(_ endpoint: Endpoint) {
        guard let route = Self.byEndpoint[endpoint.index] else { return nil }
        self = route
    }
}
