package import AgentAPI
package import Audit
import Bytes
package import ConsulProtocol
package import Discovery
import GoFormats
package import LogCommands
package import LoginRules
package import MetricTypes
package import Replica

/// Consul's HTTP API.
///
/// One `ConsulLoop` serves an event loop: it owns the loop's connections and blocking queries, and
/// reads the state through the loop's `ReplicaHandle`. A request is decoded, authorized, and
/// becomes a `HandlerAction` (a response, commands for the log, or a query), which its connection
/// performs. Nothing here blocks, and no state is kept that a restart would lose.
///
/// It must never decide what the log decides (preconditions, expiry), read a clock other than the
/// replica handle's, or touch a connection of another event loop.
///
/// Map: `Connections` (channel handlers, limits and timeouts), `Routing` (one row per endpoint),
/// `Tokens` (access control and /v1/acl), `Login` (auth methods), `Handlers` (one file per family
/// of endpoints), `Queries` (reads, and the clients that wait for them), `SelfRegistration` (this node's
/// own registration), `Rates` (rate limits), `Browsing` (pages, and znodes),
/// `Overview` (reads of the whole catalog, off the loop), `Changes` (change streams and history),
/// `Events` (events, and the streams of log and metrics),
/// `Objects` (stored objects, and the routes of `PreparedQueries`, `ConfigEntries`, `Coordinates`
/// and `Mesh`).
package enum ConsulFrontEnd {}

/// Output format of /v1/agent/metrics.
package enum MetricsFormat: Sendable {
    case json
    case prometheus
}

/// This node's name, addresses and limits, and its access to the rest of the server.
package struct ConsulSettings: Sendable {
    package var nodeName: String
    /// A UUID, kept in the data directory.
    package var nodeID: String
    /// `node_id`: takes the place of `nodeID` in the catalog.
    package var configuredNodeID: UUIDValue?
    /// `node_meta`.
    package var nodeMetadata: [Metadatum] = []
    /// `tagged_addresses`, by name.
    package var taggedAddresses: [Metadatum] = []
    /// Where other nodes reach this one.
    package var address: String
    package var datacenter = "dc1"
    package var peerPort: Int
    package var httpPort: Int
    /// -1: off.
    package var httpsPort = -1
    /// Where the DNS port listens, HOST:PORT with commas; "": it is off.
    package var dnsAddresses = ""
    /// The version of Consul that is imitated; clients read it.
    package var version = ConsulVersion.reported
    package var limits = ConsulLimits()
    package var tokens = TokenSettings()
    package var znodes = ZnodeSettings()
    package var coordinates = CoordinateTable()
    /// False for `disable_coordinates`.
    package var hasCoordinates = true
    package var process = ProcessParts()
    let events = ServerEvents()
    /// Collects the metrics of the whole node. The handler is called once, on any thread.
    package var collect:
        @Sendable (MetricsFormat, @escaping @Sendable (AdminResponse) -> Void) -> Void = {
            _,
            respond in respond(.failure(500, "metrics are not available"))
        }
    /// Makes the cluster's overview. The handler is called once, on any thread.
    package var overview: @Sendable (@escaping @Sendable (AdminResponse) -> Void) -> Void = {
        $0(.failure(500, "the overview is not available"))
    }
    package var surveys = SurveyBudget { $0() }
    /// Whether clients may register checks that run commands on this machine.
    package var allowsScripts = false
    /// Has this server run the checks of its catalog node from now on. Called with each
    /// registration of one.
    package var runChecks: @Sendable () -> Void = {}
    /// Whether a client is on this machine although its address is another, as in a container.
    package var isOnMachine: @Sendable (ClientAddress) -> Bool = { _ in false }
    /// Which requests to report, and where to.
    package var requests = RequestWatch()
    /// Nil: off.
    package var audit: AuditLog?
    package var rates = RequestRateLimiter()
    /// Responds to queries about this node, without delay.
    package var inquire: @Sendable (NodeQuery) -> AdminResponse = { _ in
        .failure(500, "node status is not available")
    }
    /// Has the leader carry out an admin request. The handler is called once, on any thread.
    package var operate:
        @Sendable (AdminRequest, @escaping @Sendable (AdminResponse) -> Void) -> Void = {
            _,
            respond in respond(.failure(500, "admin requests are not available"))
        }
    /// Serves a request about the peer keys. The handler is called once, on any thread.
    package var keyring:
        @Sendable (KeyringCall, @escaping @Sendable (AdminResponse) -> Void) -> Void = {
            $1(.failure(500, "the keyring is not available"))
        }
    /// Told of each agent's heartbeat, and whether it has shown the key or a certificate.
    package var noteHeartbeat: @Sendable (_ agent: String, _ isProven: Bool) -> Void = { _, _ in }
    /// Reads the configuration's files again. The handler is called once, on any thread.
    package var reload: @Sendable (@escaping @Sendable (AdminResponse) -> Void) -> Void = {
        $0(AdminResponse(status: 200, body: []))
    }
    /// Verifies a login or an auth method at a time in milliseconds since 1970. The handler is
    /// called once, on any thread, within the time limits of `LoginLimits`.
    package var verify:
        @Sendable (Verification, Int64, @escaping @Sendable (VerificationResult) -> Void) -> Void =
            { $2(.failed(DecodeError("logins are not available"))) }
    /// Copies the state for a client. The handler is called once, on any thread. With `true` the
    /// state is this node's, which may be stale.
    package var export: @Sendable (Bool, @escaping @Sendable (ExportResponse) -> Void) -> Void = {
        _,
        respond in respond(.failure(.failure(500, "snapshots are not available")))
    }
    /// Makes room for a client's snapshot. The handler is called once, on any thread.
    package var beginUpload: @Sendable (@escaping @Sendable (UploadResponse) -> Void) -> Void = {
        $0(.failure(.failure(500, "snapshots are not available")))
    }

    package init(
        nodeName: String,
        nodeID: String,
        address: String,
        peerPort: Int,
        httpPort: Int
    ) {
        self.nodeName = nodeName
        self.nodeID = nodeID
        self.address = address
        self.peerPort = peerPort
        self.httpPort = httpPort
    }

    /// The node's ID as clients see it.
    var catalogNodeID: ByteString { ByteString(configuredNodeID?.text ?? Array(nodeID.utf8)) }
}
