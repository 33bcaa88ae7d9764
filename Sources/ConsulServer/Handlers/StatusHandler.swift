import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// /v1/status/, the root, and endpoints that only have an empty response yet.
enum StatusHandler {
    /// The root, and the paths that are not served.
    static func root(_ request: Request) -> Response {
        var response = Response.text(200, "Consul Agent")
        if !request.suffix.isEmpty {
            let isOfAPI = "/\(request.suffixName)".contains("/v1/")
            response = .text(404, ErrorTexts.unknownPath(isOfAPI: isOfAPI))
        }
        response.head.varies = false
        return response
    }

    /// /v1/operator/usage
    static func usage(_ request: Request, _ loop: ConsulLoop) -> HandlerAction {
        ReadStep.make(request, loop, .usage(datacenter: ByteString(loop.settings.datacenter)))
    }

    static func leader(_ request: Request, _ loop: ConsulLoop) -> Response {
        if case .failure(let error) = ReadStep.options(request, loop) {
            return .text(400, error.text)
        }
        var json = JSONWriter()
        json.string(loop.status.leaderAddress)
        return .json(json.bytes)
    }

    static func peers(_ request: Request, _ loop: ConsulLoop) -> Response {
        if case .failure(let error) = ReadStep.options(request, loop) {
            return .text(400, error.text)
        }
        var json = JSONWriter()
        json.texts(loop.status.peerAddresses.map { ByteString($0) })
        return .json(json.bytes)
    }

    /// The response of an unused Consul, for features that do not exist here.
    static func standIn(_ request: Request, _ loop: ConsulLoop) -> Response {
        switch request.endpoint {
        case .eventList: .json(Array("[]".utf8), metadata: indexOnly)
        case .coordinateNodes: .json(Array("[]".utf8), metadata: loop.metadata(index: 1))
        case .preparedQueries where request.method == .get:
            .json(Array("[]".utf8), metadata: loop.metadata(index: 1, effective: .leader))
        case .coordinateDatacenters: .json(datacenters(loop))
        default: .text(501, "not implemented")
        }
    }

    private static var indexOnly: ResponseMetadata {
        var metadata = ResponseMetadata(index: 1)
        metadata.tellsLeader = false
        return metadata
    }

    private static func datacenters(_ loop: ConsulLoop) -> [UInt8] {
        var json = JSONWriter()
        json.beginArray()
        json.beginObject()
        json.member("Datacenter", ByteString(loop.settings.datacenter))
        json.member("AreaID", "wan" as ByteString)
        json.name("Coordinates")
        json.texts([])
        json.endObject()
        json.endArray()
        return json.bytes
    }

    /// /v1/operator/raft/configuration. The ID of a member that is not in the catalog yet is its
    /// address.
    static func raftConfiguration(_ loop: ConsulLoop) -> Response {
        let status = loop.status
        var servers: [(server: ReplicaStatus.Server, id: ByteString)] = []
        do throws(StateError) {
            for server in status.servers {
                let record = try loop.replica.read { view throws(StateError) in
                    try view.node(ByteString(server.name))
                }
                let id = record?.definition.id ?? ""
                servers.append((server, id.bytes.isEmpty ? ByteString(server.address) : id))
            }
        } catch {
            return .text(500, "\(error)")
        }
        var json = JSONWriter()
        json.beginObject()
        json.name("Servers")
        json.beginArray()
        for (server, id) in servers {
            json.beginObject()
            json.member("ID", id)
            json.member("Node", ByteString(server.name))
            json.member("Address", ByteString(server.address))
            json.member("Leader", server.node == status.leader)
            json.member("ProtocolVersion", "3" as ByteString)
            json.member("Voter", server.isVoter)
            json.endObject()
        }
        json.endArray()
        json.member("Index", UInt64(0))
        json.endObject()
        return .json(json.bytes)
    }
}
