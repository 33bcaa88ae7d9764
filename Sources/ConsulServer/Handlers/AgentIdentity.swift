import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// /v1/agent/self, /v1/agent/version and /v1/agent/host.
enum AgentIdentity {
    static func own(_ request: Request, _ loop: ConsulLoop) throws(StateError) -> Response {
        let settings = loop.settings
        var json = JSONWriter(reserving: 4096)
        json.beginObject()
        json.name("Config")
        json.beginObject()
        json.member("Datacenter", ByteString(settings.datacenter))
        // As newer Consuls.
        json.member("PrimaryDatacenter", ByteString(settings.datacenter))
        json.member("NodeName", ByteString(settings.nodeName))
        json.member("NodeID", ByteString(settings.nodeID))
        json.member("Revision", "roost" as ByteString)
        json.member("Server", true)
        json.member("Version", ByteString(settings.version))
        json.member("BuildDate", buildDate)
        json.endObject()
        json.name("DebugConfig")
        debugConfig(loop, &json)
        json.name("Coord")
        json.raw(
            Array(
                "{\"Vec\":[0,0,0,0,0,0,0,0],\"Error\":1.5,\"Adjustment\":0,\"Height\":0.00001}".utf8
            )
        )
        json.name("Member")
        AgentMembers.own(loop, &json)
        json.name("Stats")
        try stats(loop, &json)
        json.name("Meta")
        json.beginObject()
        json.member("consul-network-segment", "" as ByteString)
        json.endObject()
        json.endObject()
        return .json(json.bytes)
    }

    private static func debugConfig(_ loop: ConsulLoop, _ json: inout JSONWriter) {
        let settings = loop.settings
        json.beginObject()
        json.member("ACLsEnabled", settings.tokens.isEnabled)
        json.member("AdvertiseAddrLAN", ByteString(settings.address))
        json.member("BindAddr", ByteString(settings.address))
        json.member("CheckOutputMaxSize", loop.limits.checkOutputBytesMax)
        json.member("ConnectEnabled", false)
        json.member("Datacenter", ByteString(settings.datacenter))
        json.member("DefaultQueryTime", "5m0s" as ByteString)
        json.member("EnableRemoteScriptChecks", settings.allowsScripts)
        // Clients that look for the service mesh read these.
        json.member("GRPCPort", -1)
        json.member("GRPCTLSPort", -1)
        json.member("HTTPPort", settings.httpPort)
        json.member("KVMaxValueSize", loop.limits.valueBytesMax)
        json.member("MaxQueryTime", "10m0s" as ByteString)
        json.member("NodeID", ByteString(settings.nodeID))
        json.member("NodeName", ByteString(settings.nodeName))
        json.member("PrimaryDatacenter", ByteString(settings.datacenter))
        json.member("ServerMode", true)
        json.member("ServerPort", settings.peerPort)
        json.name("TaggedAddresses")
        json.beginObject()
        for tagged in ConsulAgent.node(settings).taggedAddresses ?? [] {
            json.name(escaping: tagged.name)
            json.string(tagged.address)
        }
        json.endObject()
        json.member("TxnMaxReqLen", loop.limits.transactionBytesMax)
        json.member("Version", ByteString(settings.version))
        json.endObject()
    }

    private static func stats(_ loop: ConsulLoop, _ json: inout JSONWriter) throws(StateError) {
        let services = try AgentHandler.localServices(loop).count
        let checks = try AgentHandler.localChecks(loop)
        let ttls = checks.count { $0.definition.ttlMilliseconds > 0 }
        let scripts = checks.count { $0.definition.type == "script" }
        let status = loop.status
        json.beginObject()
        table("agent", &json) { json in
            text("check_monitors", "\(scripts)", &json)
            text("check_ttls", "\(ttls)", &json)
            text("checks", "\(checks.count)", &json)
            text("services", "\(services)", &json)
        }
        table("build", &json) { json in
            text("prerelease", "", &json)
            text("revision", "roost", &json)
            text("version", loop.settings.version, &json)
        }
        table("consul", &json) { json in
            text("acl", loop.settings.tokens.isEnabled ? "enabled" : "disabled", &json)
            text("bootstrap", status.isAlone ? "true" : "false", &json)
            text("known_datacenters", "1", &json)
            text("leader", status.isLeader ? "true" : "false", &json)
            text("leader_addr", status.leaderAddress, &json)
            text("server", "true", &json)
        }
        table("raft", &json) { json in
            text("applied_index", "\(status.applied)", &json)
            text("commit_index", "\(status.commit)", &json)
            text("last_contact", "\(status.lastContactMilliseconds)", &json)
            text("num_peers", "\(max(0, status.peerAddresses.count - 1))", &json)
            text("protocol_version", "3", &json)
            text("state", raftState(status), &json)
            text("term", "\(status.term)", &json)
        }
        json.endObject()
    }

    /// A voter without a leader is reported as Candidate; hashicorp/raft has no other state for it.
    private static func raftState(_ status: ReplicaStatus) -> String {
        if status.isLeader { return "Leader" }
        return status.knowsLeader || !status.isVoter ? "Follower" : "Candidate"
    }

    static func table(
        _ name: String,
        _ json: inout JSONWriter,
        _ write: (inout JSONWriter) -> Void
    ) {
        json.name(name)
        json.beginObject()
        write(&json)
        json.endObject()
    }

    static func text(_ name: String, _ value: String, _ json: inout JSONWriter) {
        json.member(name, ByteString(value))
    }

    /// That of a Consul without one.
    private static let buildDate: ByteString = "1970-01-01T00:00:01Z"

    /// As in Consul since 1.11; 1.8.7 has no such endpoint.
    static func version(_ request: Request, _ loop: ConsulLoop) -> Response {
        var json = JSONWriter()
        json.beginObject()
        json.member("SHA", "" as ByteString)
        json.member("BuildDate", buildDate)
        json.member("HumanVersion", ByteString(loop.settings.version))
        json.member("FIPS", "" as ByteString)
        json.endObject()
        return .json(json.bytes)
    }

    static func host(_ request: Request, _ loop: ConsulLoop) -> Response {
        var json = JSONWriter()
        json.beginObject()
        json.name("Host")
        json.beginObject()
        json.member("hostname", ByteString(loop.settings.nodeName))
        json.endObject()
        json.member("CollectionTime", Int(loop.replica.clock.wall()) * 1_000_000)
        json.name("Errors")
        json.null()
        json.endObject()
        return .json(json.bytes)
    }
}
