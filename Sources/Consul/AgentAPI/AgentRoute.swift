import ConsulACL

/// The routes that each server and agent answers by itself: those below /v1/agent/, and its events.
package enum AgentRoute: CaseIterable, Sendable {
    case identity, version, host, metrics, reload, leave, join, token, members, forceLeave
    case monitor, metricsStream, events
    case services, service, healthByID, healthByName
    case serviceRegister, serviceDeregister, serviceMaintenance, maintenance
    case checks, checkRegister, checkDeregister, checkPass, checkWarn, checkFail, checkUpdate

    package enum Method: String, Sendable {
        case get = "GET"
        case put = "PUT"
    }

    /// The right that a route needs. `AgentRequirement` finds the names.
    enum Right {
        /// None, and the token is not looked at.
        case nothing
        /// To the agent that has the node's name.
        case agent(AccessRight.Access)
        case node(AccessRight.Access)
        case `operator`(AccessRight.Access)
        /// None: the client gets the rows that it may read.
        case rows
        /// To the name of the service whose ID is in the path.
        case service(AccessRight.Access)
        /// To read the service whose name is in the path.
        case serviceName
        /// To write the service, or else the node, of the check whose ID is in the path.
        case check
        /// To write what is registered, and what that replaces.
        case registration
        /// `operator:write`; for an agent that removes its own node, to write that node.
        case departure
    }

    // swift-format-ignore
    /// A path that ends in a slash also matches all below it.
    private var row: (path: String, method: Method, right: Right) {
        switch self {
        case .identity:           ("/v1/agent/self", .get, .agent(.read))
        case .version:            ("/v1/agent/version", .get, .nothing)
        case .host:               ("/v1/agent/host", .get, .operator(.read))
        case .metrics:            ("/v1/agent/metrics", .get, .agent(.read))
        case .metricsStream:      ("/v1/agent/metrics/stream", .get, .agent(.read))
        case .monitor:            ("/v1/agent/monitor", .get, .agent(.read))
        case .events:             ("/v1/event/list", .get, .rows)
        case .reload:             ("/v1/agent/reload", .put, .agent(.write))
        case .leave:              ("/v1/agent/leave", .put, .agent(.write))
        case .join:               ("/v1/agent/join/", .put, .agent(.write))
        case .token:              ("/v1/agent/token/", .put, .agent(.write))
        case .members:            ("/v1/agent/members", .get, .rows)
        case .forceLeave:         ("/v1/agent/force-leave/", .put, .departure)
        case .services:           ("/v1/agent/services", .get, .rows)
        case .service:            ("/v1/agent/service/", .get, .service(.read))
        case .healthByID:         ("/v1/agent/health/service/id/", .get, .service(.read))
        case .healthByName:       ("/v1/agent/health/service/name/", .get, .serviceName)
        case .serviceRegister:    ("/v1/agent/service/register", .put, .registration)
        case .serviceDeregister:  ("/v1/agent/service/deregister/", .put, .service(.write))
        case .serviceMaintenance: ("/v1/agent/service/maintenance/", .put, .service(.write))
        case .maintenance:        ("/v1/agent/maintenance", .put, .node(.write))
        case .checks:             ("/v1/agent/checks", .get, .rows)
        case .checkRegister:      ("/v1/agent/check/register", .put, .registration)
        case .checkDeregister:    ("/v1/agent/check/deregister/", .put, .check)
        case .checkPass:          ("/v1/agent/check/pass/", .put, .check)
        case .checkWarn:          ("/v1/agent/check/warn/", .put, .check)
        case .checkFail:          ("/v1/agent/check/fail/", .put, .check)
        case .checkUpdate:        ("/v1/agent/check/update/", .put, .check)
        }
    }

    package var path: String { row.path }
    package var method: Method { row.method }
    var right: Right { row.right }

    /// Whether it is served whatever token the client sends.
    package var isPublic: Bool { if case .nothing = right { true } else { false } }

    /// An agent passes the others on: a server knows all members.
    package var isServedByAgents: Bool { self != .members && self != .forceLeave }

    /// Whether `?ns=` is ignored, and not refused: the route is not about services and checks.
    package var ignoresNamespace: Bool {
        switch right {
        case .nothing, .agent, .node, .operator, .departure: true
        case .rows: self == .members || self == .events
        case .service, .serviceName, .check, .registration: false
        }
    }

    // MARK: Paths

    package enum Match: Equatable {
        case found(AgentRoute, suffix: [UInt8])
        /// A subtree without its slash, which is redirected as by Go.
        case needsSlash
        case none
    }

    private static let prefix = Array("/v1/agent/".utf8)
    private static let slash = UInt8(ascii: "/")
    private static let longestFirst = allCases.map { (route: $0, path: Array($0.path.utf8)) }
        .sorted { $0.path.count > $1.path.count }

    /// Whether an agent answers it, if only with a 404.
    package static func covers(_ path: [UInt8]) -> Bool {
        path.starts(with: prefix) || path.elementsEqual(events.path.utf8)
    }

    /// - Parameter path: unescaped.
    package static func match(_ path: [UInt8]) -> Match {
        for (route, own) in longestFirst {
            if own.last == slash, own.count == path.count + 1, own.starts(with: path) {
                return .needsSlash
            }
            if own.last == slash ? path.starts(with: own) : path == own {
                return .found(route, suffix: Array(path.dropFirst(own.count)))
            }
        }
        return .none
    }
}
