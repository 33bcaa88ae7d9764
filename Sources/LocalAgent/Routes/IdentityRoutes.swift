import Bytes
import Commands
import ConsulProtocol
import ServerMetrics

/// /v1/agent/self, version, host and metrics.
enum IdentityRoutes {
    static func identity(_ state: LocalState, _ facts: AgentFacts) -> AgentResponse {
        let node = facts.node
        var json = JSONWriter(reserving: 4_096)
        json.beginObject()
        object("Config", &json) { json in
            json.member("Datacenter", node.datacenter)
            json.member("PrimaryDatacenter", node.datacenter)
            json.member("NodeName", node.name)
            json.member("NodeID", node.id)
            json.member("Revision", "roost" as ByteString)
            json.member("Server", false)
            json.member("Version", ByteString(AgentFacts.version))
            json.member("BuildDate", buildDate)
        }
        object("DebugConfig", &json) { json in debugConfig(facts, &json) }
        json.name("Coord")
        let place = "{\"Vec\":[0,0,0,0,0,0,0,0],\"Error\":1.5,\"Adjustment\":0,\"Height\":0.00001}"
        json.raw(Array(place.utf8))
        object("Member", &json) { json in member(facts, &json) }
        object("Stats", &json) { json in stats(state, facts, &json) }
        object("Meta", &json) { json in texts(node.metadata ?? [], &json) }
        json.endObject()
        return .json(json.bytes)
    }

    private static func object(
        _ name: String,
        _ json: inout JSONWriter,
        _ write: (inout JSONWriter) -> Void
    ) {
        json.name(name)
        json.beginObject()
        write(&json)
        json.endObject()
    }

    private static func texts(_ pairs: [Metadatum], _ json: inout JSONWriter) {
        for pair in pairs {
            json.name(escaping: pair.key)
            json.string(pair.value)
        }
    }

    private static func debugConfig(_ facts: AgentFacts, _ json: inout JSONWriter) {
        let node = facts.node
        json.member("AdvertiseAddrLAN", node.address)
        json.member("CheckOutputMaxSize", facts.limits.http.checkOutputBytesMax)
        json.member("ConnectEnabled", false)
        json.member("Datacenter", node.datacenter)
        json.member("DefaultQueryTime", "5m0s" as ByteString)
        json.member("EnableRemoteScriptChecks", facts.enablesScripts)
        // Clients that look for the service mesh read these.
        json.member("GRPCPort", -1)
        json.member("GRPCTLSPort", -1)
        json.member("HTTPPort", facts.httpPort)
        json.member("MaxQueryTime", "10m0s" as ByteString)
        json.member("NodeID", node.id)
        json.member("NodeName", node.name)
        json.member("PrimaryDatacenter", node.datacenter)
        json.member("ServerMode", false)
        object("TaggedAddresses", &json) { json in
            texts(
                (node.taggedAddresses ?? []).map { Metadatum(key: $0.name, value: $0.address) },
                &json
            )
        }
        json.member("Version", ByteString(AgentFacts.version))
    }

    private static func member(_ facts: AgentFacts, _ json: inout JSONWriter) {
        let node = facts.node
        json.member("Name", node.name)
        json.member("Addr", node.address)
        json.member("Port", 0)
        object("Tags", &json) { json in
            json.member("build", ByteString("\(AgentFacts.version):"))
            json.member("dc", node.datacenter)
            json.member("id", node.id)
            json.member("role", "node" as ByteString)
            json.member("segment", "" as ByteString)
        }
        for (name, value) in [
            ("Status", 1), ("ProtocolMin", 1), ("ProtocolMax", 5), ("ProtocolCur", 2),
            ("DelegateMin", 2), ("DelegateMax", 5), ("DelegateCur", 4),
        ] {
            json.member(name, value)
        }
    }

    /// Numbers are texts here, as in Consul.
    private static func stats(
        _ state: LocalState,
        _ facts: AgentFacts,
        _ json: inout JSONWriter
    ) {
        let ttls = state.checks.all.values.count { $0.definition.ttlMilliseconds > 0 }
        let tables: [(String, [(String, String)])] = [
            (
                "agent",
                [
                    ("check_monitors", "\(state.checks.all.count - ttls)"),
                    ("check_ttls", "\(ttls)"),
                    ("checks", "\(state.checks.all.count)"),
                    ("services", "\(state.services.all.count)"),
                ]
            ),
            (
                "build",
                [("prerelease", ""), ("revision", "roost"), ("version", AgentFacts.version)]
            ),
            ("consul", [("known_servers", "\(facts.servers.count)"), ("server", "false")]),
        ]
        for (name, values) in tables {
            object(name, &json) { json in
                for (name, value) in values { json.member(name, ByteString(value)) }
            }
        }
    }

    /// That of a Consul without one.
    private static let buildDate: ByteString = "1970-01-01T00:00:01Z"

    static func version() -> AgentResponse {
        var json = JSONWriter()
        json.beginObject()
        json.member("SHA", "" as ByteString)
        json.member("BuildDate", buildDate)
        json.member("HumanVersion", ByteString(AgentFacts.version))
        json.member("FIPS", "" as ByteString)
        json.endObject()
        return .json(json.bytes)
    }

    static func host(_ facts: AgentFacts) -> AgentResponse {
        var json = JSONWriter()
        json.beginObject()
        object("Host", &json) { json in json.member("hostname", facts.node.name) }
        json.member("CollectionTime", Int(facts.now.wall) * 1_000_000)
        json.name("Errors")
        json.null()
        json.endObject()
        return .json(json.bytes)
    }

    /// Any other format than Prometheus' means JSON, as in Consul.
    static func metrics(_ request: AgentRequest, _ facts: AgentFacts) -> AgentResponse {
        let metrics = facts.metrics
        guard request.accept.wantsPrometheus(request.parameters) else {
            let seconds = Double(facts.now.wall - facts.began) / 1_000
            return .json(
                MetricsBody.json(
                    began: facts.began / 1_000,
                    seconds: seconds,
                    gauges: metrics,
                    changes: metrics
                )
            )
        }
        var response = AgentResponse.text(200, PrometheusText.text(metrics))
        response.head.content = .prometheus
        return response
    }
}
