import Testing
import ZooKeeperProtocol

@testable import ZooKeeperServer

@Suite struct LoggedRequestTests {
    @Test func `only closeSession closes a session`() {
        #expect(Opcode.allCases.filter { LoggedRequest($0) == .closeSession } == [.closeSession])
    }

    @Test func `writes and sync wait for the log, and nothing else does`() {
        let logged: Set<Opcode> = [
            .create, .create2, .createContainer, .createTTL, .createIfNotExists, .delete, .setData,
            .setACL, .multi, .checkNotExists, .removeRecursive, .sync, .reconfig, .closeSession,
        ]
        #expect(Set(Opcode.allCases.filter { LoggedRequest($0) != nil }) == logged)
    }
}
