import Bytes
import ConsulServer
import Foundation
import LogCommands
import Testing
import VirtualReplica
import Workers

/// Each setACL copied the znode's data into history, and so pushed out everybody else's changes.
@Suite struct AccessListHistoryTests {
    private let data = [UInt8](repeating: 7, count: 3_000)
    private let server: HistoryNode
    private let created: UInt64

    init() throws {
        var services = ServerServices.unavailable
        services.workers = WorkerPool(limits: WorkerLimits(), spawn: { $0() })
        server = try HistoryNode(services: services)
        created = server.index + 1
        try apply(.createZnode(CreateOperation(path: "/a", data: data), .none))
        try apply(.setACL(SetACLOperation(path: "/a", acl: [.open], version: -1), .none))
    }

    private func apply(_ command: Command) throws {
        try server.node.replica.leaderProposes(command.encode(CommandHeader()))
    }

    @Test func `history and streams have the change without the data`() throws {
        #expect(try server.items("znode=/a").map { $0["Value"] == nil } == [true, false])
        #expect(try server.follow("znode=/a&index=\(created)").changed("Action") == ["acl"])
    }

    @Test(arguments: [false, true])
    func `a rewind finds the data that the record lacks`(isDeleted: Bool) throws {
        if isDeleted { try apply(.deleteZnode(DeleteOperation(path: "/a", version: -1), .none)) }
        let client = try server.node.connect()
        try client.request("PUT", "/v1/roost/rewind?znode=/a&to=\(created)")
        try server.run()
        #expect(TestAnswer(try client.received()).status == 200)
        let znode = try object(try client.ask("GET", "/v1/roost/znode?path=/a").body)
        #expect(znode["Data"] as? String == Data(data).base64EncodedString())
    }
}
