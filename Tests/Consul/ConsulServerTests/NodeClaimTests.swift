import Bytes
import Foundation
import LogCommands
import Replica
import Testing
import VirtualReplica

@testable import ConsulServer

private let first = "00000000-0000-4000-8000-00000000000a"
private let second = "00000000-0000-4000-8000-00000000000b"

@Suite struct NodeStandingTests {
    private let claim = NodeClaim(name: "box", id: ByteString(first))

    private func holder(
        _ name: ByteString,
        id: String,
        _ status: CheckStatus,
        ttl: Int64 = 10_000
    ) -> NodeClaim.Holder {
        let node = NodeDefinition(id: ByteString(id), name: name, address: "10.0.0.7")
        let check = CheckDefinition(
            node: name,
            id: CheckDefinition.ofAgent,
            status: status,
            ttlMilliseconds: ttl
        )
        return NodeClaim.Holder(
            node: NodeRecord(definition: node, createIndex: 1, modifyIndex: 2),
            health: CheckRecord(definition: check, createIndex: 1, modifyIndex: 3)
        )
    }

    @Test func `nobody is in the way of the node's own agent, or of the first one`() {
        let own = holder("box", id: first, .critical)
        #expect(claim.standing(named: own, identified: own) == .own)
        #expect(claim.standing(named: nil, identified: nil) == .absent)
        let anonymous = holder("box", id: "", .passing)
        #expect(claim.standing(named: anonymous, identified: nil) == .anonymous)
    }

    @Test func `a living node keeps its name and its ID`() {
        let twin = claim.standing(named: holder("box", id: second, .passing), identified: nil)
        #expect(claim.refusal(twin)?.hasPrefix("Node name box is reserved by node") == true)
        for named in [nil, holder("box", id: "", .passing), holder("box", id: second, .critical)] {
            let clone = claim.standing(named: named, identified: holder("a", id: first, .passing))
            #expect(claim.refusal(clone)?.hasPrefix("Node ID \(first) is reserved") == true)
        }
    }

    @Test func `a silent server's entries are not removed`() {
        let server = holder("box", id: second, .critical, ttl: 0)
        #expect(claim.standing(named: server, identified: nil) == .vacant(removal: []))
    }
}

@Suite struct ClaimedWriteTests {
    private let node: TestNode
    private let client: TestClient

    init() throws {
        node = try TestNode()
        try node.raiseLevel()
        client = try node.connect()
        #expect(try put("catalog/register", as: first, Self.machine(first)).status == 200)
        #expect(try put("catalog/register", as: first, Self.service("web", first)).status == 200)
    }

    private static func machine(_ id: String, name: String = "box") -> String {
        """
        {"ID":"\(id)","Node":"\(name)","Address":"10.0.0.7","Checks":[{"CheckID":"serfHealth",
        "Name":"alive","Status":"passing","Definition":{"TTL":"10s"}}]}
        """
    }

    private static func service(_ name: String, _ id: String) -> String {
        """
        {"ID":"\(id)","Node":"box","Address":"10.0.0.7","SkipNodeUpdate":true,
        "Service":{"Service":"\(name)"}}
        """
    }

    private static let session = #"{"Node":"box"}"#

    /// All that an agent does as its node, but for registering the node.
    private static func actions(_ id: String) -> [(path: String, body: String)] {
        [
            ("roost/agents/alive?node=box", ""), ("session/create", session),
            ("catalog/register", service("other", id)), ("agent/force-leave/box", ""),
            ("catalog/deregister", #"{"Node":"box","ServiceID":"web"}"#),
            ("catalog/deregister", #"{"Node":"box","CheckID":"serfHealth"}"#),
            ("catalog/deregister", #"{"Node":"box"}"#),
        ]
    }

    private static func target(_ path: String, _ id: String) -> String {
        "/v1/\(path)\(path.contains("?") ? "&" : "?")node-id=\(id)"
    }

    private func put(_ path: String, as id: String, _ body: String = "") throws -> TestAnswer {
        try client.ask("PUT", Self.target(path, id), body)
    }

    private func get(_ path: String) throws -> String { try client.ask("GET", "/v1/\(path)").body }

    private func setHealth(_ status: CheckStatus) throws {
        let update = UpdateCheck(node: "box", checkID: "serfHealth", status: status, output: "")
        try node.replica.leaderProposes(update.encode(CommandHeader()))
    }

    @Test(arguments: [true, false])
    func `a twin changes nothing, whether the node is alive or silent`(isAlive: Bool) throws {
        if !isAlive { try setHealth(.critical) }
        let index = node.replica.index
        for (path, body) in Self.actions(second) {
            #expect(try put(path, as: second, body).status == 409, "\(path) \(body)")
        }
        #expect(node.replica.index == index)
        #expect(node.replica.heartbeats.checks.isEmpty)
    }

    @Test(arguments: 0..<7)
    func `the node's own agent may do all that`(action: Int) throws {
        let (path, body) = Self.actions(first)[action]
        #expect(try put(path, as: first, body).status == 200)
    }

    @Test(arguments: [(second, "box"), (first, "renamed")])
    func `a successor gets an empty node once the old one is silent`(id: String, name: String)
        throws
    {
        let unchecked = #"{"Node":"box","Checks":[]}"#
        #expect(try put("session/create", as: first, unchecked).status == 200)
        #expect(try put("catalog/register", as: id, Self.machine(id, name: name)).status == 409)
        try setHealth(.critical)
        #expect(try get("session/list") != "[]")
        #expect(try put("catalog/register", as: id, Self.machine(id, name: name)).status == 200)
        #expect(try get("session/list") == "[]")
        #expect(try get("catalog/service/web") == "[]")
        #expect(try put("roost/agents/alive?node=\(name)", as: id).status == 200)
    }

    @Test func `a takeover fails if the old machine is back before it is applied`() throws {
        try setHealth(.critical)
        // So that the next request passes no barrier, which the pause would hold.
        _ = try get("catalog/nodes")
        node.replica.isPaused = true
        try client.request("PUT", Self.target("catalog/register", second), Self.machine(second))
        try setHealth(.passing)
        try node.replica.resume()
        #expect(TestAnswer(try client.received()).status == 500)
        #expect(try get("catalog/service/web").contains(first))
    }

    @Test(arguments: 2..<7)
    func `a write fails if the node is another's before it is applied`(action: Int) throws {
        let (path, body) = Self.actions(first)[action]
        _ = try get("catalog/nodes")
        node.replica.isPaused = true
        try client.request("PUT", Self.target(path, first), body)
        try setHealth(.critical)
        let successor = NodeDefinition(id: ByteString(second), name: "box", address: "10.0.0.8")
        try node.replica.leaderProposes(Register(node: successor).encode(CommandHeader()))
        try node.replica.resume()
        #expect(TestAnswer(try client.received()).status == 500)
        #expect(try get("catalog/service/web").contains(second))
        #expect(try get("catalog/service/other") == "[]")
    }

    @Test func `a node that lost its ID stays alive, and its agent is told to register`() throws {
        _ = try client.ask("PUT", "/v1/catalog/register", #"{"Node":"box","Address":"10.0.0.7"}"#)
        #expect(try put("roost/agents/alive?node=box", as: first).status == 404)
        #expect(node.replica.heartbeats.checks == [CheckKey(node: "box", check: "serfHealth")])
        #expect(try put("catalog/register", as: first, Self.machine(first)).status == 200)
        #expect(try get("catalog/service/web").contains(first))
    }
}
