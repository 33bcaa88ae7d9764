import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// /v1/agent/self, /v1/agent/version and /v1/agent/host.
enum AgentIdentity {
    static func own(_ request: Request, on loop: ConsulLoop) throws(StateError) -> Response {
        let settings = loop.settings
        var json = JSONWriter(reserving: 4096)
        json.beginObject()
        json.name("Config")
        json.beginObject()
        json.member("Datacenter", ByteString(settings.datacenter))
        // As newer Consuls.
        json.member("PrimaryDatacenter", ByteString(settings.datacenter))
        json.member("NodeName", ByteString(settings.nodeName))
        json.member("NodeID", settings.catalogNodeID)
        json.member("Revision", "roost" as ByteString)
        json.member("Server", true)
        json.member("Version", ByteString(settings.version))
        json.member("BuildDate", buildDate)
        json.endObject()
        json.name("DebugConfig")
        debugConfig(loop, to: &json)
        json.name("Coord")
        json.raw(
            Array(
                "{\"Vec\":[0,0,0,0,0,0,0,0],\"Error\":1.5,\"Adjustment\":0,\"Height\":0.00001}".utf8
            )
        )
        json.name("Member")
        AgentMembers.own(loop, to: &json)
        json.name("Stats")
        try stats(loop, to: &json)
        json.name("Meta")
        json.beginObject()
        for pair in ConsulAgent.node(settings).metadata ?? [] {
            json.name(escaping: pair.key)
            json.string(pair.value)
        }
        json.endObject()
        json.endObject()
        return .json(json.bytes)
    }

    private static func debugConfig(_ loop: ConsulLoop, to json: inout JSONWriter) {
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
        json.member("NodeID", settings.catalogNodeID)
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

    private static func stats(_ loop: ConsulLoop, to json: inout JSONWriter) throws(StateError) {
        let services = try AgentHandler.localServices(loop).count
        let checks = try AgentHandler.localChecks(loop)
        let ttls = checks.count { $0.definition.ttlMilliseconds > 0 }
        let scripts = checks.count { $0.definition.type == "script" }
        let status = loop.status
        json.beginObject()
        table("agent", to: &json) { json in
            text("check_monitors", value: "\(scripts)", to: &json)
            text("check_ttls", value: "\(ttls)", to: &json)
            text("checks", value: "\(checks.count)", to: &json)
            text("services", value: "\(services)", to: &json)
        }
        table("build", to: &json) { json in
            text("prerelease", value: "", to: &json)
            text("revision", value: "roost", to: &json)
            text("version", value: loop.settings.version, to: &json)
        }
        table("consul", to: &json) { json in
            text("acl", value: loop.settings.tokens.isEnabled ? "enabled" : "disabled", to: &json)
            text("bootstrap", value: status.isAlone ? "true" : "false", to: &json)
            text("known_datacenters", value: "1", to: &json)
            text("leader", value: status.isLeader ? "true" : "false", to: &json)
            text("leader_addr", value: status.leaderAddress, to: &json)
            text("server", value: "true", to: &json)
        }
        table("raft", to: &json) { json in
            text("applied_index", value: "\(status.applied)", to: &json)
            text("commit_index", value: "\(status.commit)", to: &json)
            text("last_contact", value: "\(status.lastContactMilliseconds)", to: &json)
            text("num_peers", value: "\(max(0, status.peerAddresses.count - 1))", to: &json)
            text("protocol_version", value: "3", to: &json)
            text("state", value: raftState(status), to: &json)
            text("term", value: "\(status.term)", to: &json)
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
        to json: inout JSONWriter,
        write: (inout JSONWriter) -> Void
    ) {
        json.name(name)
        json.beginObject()
        write(&json)
        json.endObject()
    }

    static func text(_ name: String, value: String, to json: inout JSONWriter) {
        json.member(name, ByteString(value))
    }

    /// That of a Consul without one.
    private static let buildDate: ByteString = "1970-01-01T00:00:01Z"

    /// As in Consul since 1.11; 1.8.7 has no such endpoint.
    static func version(_ request: Request, on loop: ConsulLoop) -> Response {
        var json = JSONWriter()
        json.beginObject()
        json.member("SHA", "" as ByteString)
        json.member("BuildDate", buildDate)
        json.member("HumanVersion", ByteString(loop.settings.version))
        json.member("FIPS", "" as ByteString)
        json.endObject()
        return .json(json.bytes)
    }

    static func host(_ request: Request, on loop: ConsulLoop) -> Response {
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
