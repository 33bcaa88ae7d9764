import Bytes
import ConsulServer
import Foundation
import LogCommands
import Testing
import VirtualReplica
import Workers

/// Each setACL copied the znode's data into history, and so pushed out everybody else's changes.
@Suite struct AccessListHistoryTests {
    private let data = [UInt8](repeating: 7, count: 5_000)
    private let server: HistoryNode
    private let eighthList: UInt64

    init() throws {
        var services = ServerServices.unavailable
        services.workers = WorkerPool(limits: WorkerLimits(), spawn: { $0() })
        server = try HistoryNode(services: services)
        eighthList = server.index + 9
        try apply(.createZnode(CreateOperation(path: "/a", data: data), .none))
        for _ in 1...9 {
            try apply(.setACL(SetACLOperation(path: "/a", acl: [.open], version: -1), .none))
        }
    }

    private func apply(_ command: Command) throws {
        try server.node.replica.leaderProposes(command.encode(CommandHeader()))
    }

    @Test func `only the ninth change lacks the data`() throws {
        let lacksValue = try server.items("znode=/a").map { $0["Value"] == nil }
        #expect(lacksValue == [true] + repeatElement(false, count: 9))
        #expect(try server.follow("znode=/a&index=\(eighthList)").changed("Action") == ["acl"])
    }

    @Test(arguments: [false, true])
    func `a rewind finds the data that the record lacks`(isDeleted: Bool) throws {
        if isDeleted { try apply(.deleteZnode(DeleteOperation(path: "/a", version: -1), .none)) }
        let client = try server.node.connect()
        try client.request("PUT", "/v1/roost/rewind?znode=/a&to=\(eighthList)")
        try server.run()
        #expect(TestAnswer(try client.received()).status == 200)
        let znode = try object(try client.ask("GET", "/v1/roost/znode?path=/a").body)
        #expect(znode["Data"] as? String == Data(data).base64EncodedString())
    }
}
