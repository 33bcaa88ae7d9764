import Bytes
import ConsulServer
import Foundation
import LogCommands
import Testing
import VirtualReplica

/// `node_id`, `node_meta` and `tagged_addresses` in the server's own catalog node.
@Suite struct ServerEntryTests {
    private static let first = "11111111-2222-3333-4444-555555555555"
    private static let second = "aaaaaaaa-2222-3333-4444-555555555555"

    private static func withID(_ id: String?) -> (inout ConsulSettings) -> Void {
        { $0.configuredNodeID = id.flatMap { UUIDValue(Array($0.utf8)) } }
    }

    private func get(_ path: String, from node: TestNode) throws -> String {
        try node.connect().ask("GET", "/v1/\(path)").body
    }

    @Test func `metadata and tagged addresses follow the settings of each start`() throws {
        let node = try TestNode { settings in
            settings.nodeMetadata = [
                Metadatum(key: "rack", value: "r1"), Metadatum(key: "az", value: "a"),
            ]
            settings.taggedAddresses = [
                Metadatum(key: "public", value: "192.0.2.1"),
                Metadatum(key: "lan", value: "192.0.2.2"),
            ]
        }
        let metadata = #""Meta":{"az":"a","consul-network-segment":"","rack":"r1"}"#
        let addresses = #"{"lan":"127.0.0.1","lan_ipv4":"127.0.0.1","public":"192.0.2.1","wan":"#
        for path in ["catalog/nodes", "agent/self"] {
            #expect(try get(path, from: node).contains(metadata))
            #expect(try get(path, from: node).contains(addresses))
        }
        try node.restart { $0.nodeMetadata = [Metadatum(key: "rack", value: "r2")] }
        let entry = try get("catalog/nodes", from: node)
        #expect(entry.contains(#""Meta":{"consul-network-segment":"","rack":"r2"}"#))
        #expect(!entry.contains("public"))
    }

    @Test func `a node's ID can be set, changed and unset, and its sessions stay`() throws {
        let node = try TestNode()
        let directoryID = "17c0d398-f9be-3eb2-0ba7-b29640325fe8"
        _ = try node.connect().ask("PUT", "/v1/session/create", #"{"Name":"kept"}"#)
        for id in [Self.first, Self.second, nil] {
            try node.restart(configure: Self.withID(id))
            for path in ["catalog/nodes", "agent/self", "agent/members"] {
                #expect(try get(path, from: node).contains(id ?? directoryID), "\(path)")
            }
            #expect(try get("session/list", from: node).contains("kept"))
        }
    }

    @Test func `an unchanged ID changes nothing at a restart or later`() throws {
        let node = try TestNode(configure: Self.withID(Self.first))
        let entry = try get("catalog/nodes", from: node)
        #expect(entry.contains(Self.first))
        try node.restart(configure: Self.withID(Self.first))
        let index = node.replica.index
        try node.replica.advance(milliseconds: 31_000)
        #expect(node.replica.index == index)
        #expect(try get("catalog/nodes", from: node) == entry)
    }

    /// A known ID under another name is a rename, which removes the node of the old name.
    @Test func `an ID that another node has is taken only when that node is gone`() throws {
        let node = try TestNode()
        let other = #"{"Node":"other","Address":"192.0.2.1","ID":"\#(Self.first)"}"#
        #expect(try node.connect().ask("PUT", "/v1/catalog/register", other).body == "true")
        try node.restart(configure: Self.withID(Self.first))
        try node.replica.advance(milliseconds: 31_000)
        #expect(try get("catalog/node/other", from: node).contains(Self.first))
        #expect(try get("health/service/consul?passing", from: node).contains(#""ID":"","#))
        _ = try node.connect().ask("PUT", "/v1/catalog/deregister", #"{"Node":"other"}"#)
        try node.replica.advance(milliseconds: 31_000)
        #expect(try get("catalog/node/n1", from: node).contains(Self.first))
    }
}
