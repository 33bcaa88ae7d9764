import Bytes
import LogCommands
import StateMachine
import Testing

@Suite struct MemberTests {
    private func admit(
        _ state: StateFixture,
        _ name: ByteString,
        at address: ByteString = "h:8300",
        directoryID: ByteString = "directory one",
        least: UInt64 = 4
    ) throws -> Outcome {
        try state.apply(
            .admitMember(
                AdmitMember(
                    least: least,
                    name: name,
                    address: address,
                    directoryID: directoryID
                )
            )
        )
    }

    private func names(_ state: StateFixture) throws -> [String] {
        try state.read { view in try view.members.map { "\($0.node) \($0.name) \($0.address)" } }
    }

    @Test func `numbers are given once and asking again gives the same one`() throws {
        let state = try StateFixture()
        #expect(try admit(state, "n4") == .member(.admitted(4)))
        #expect(try admit(state, "n5") == .member(.admitted(5)))
        #expect(try admit(state, "n4", at: "moved:8300") == .member(.admitted(4)))
        #expect(try names(state) == ["4 n4 moved:8300", "5 n5 h:8300"])
        #expect(try state.apply(.dismissMember(RemoveMember(node: 5))) == .member(.removed))
        #expect(try admit(state, "n6", least: 2) == .member(.admitted(6)))
        #expect(try admit(state, "n7", least: 20) == .member(.admitted(20)))
    }

    private func record(_ state: StateFixture, id: ByteString) throws {
        let members = (1...4).map { (node: UInt64) in
            RecordCluster.Member(
                node: node,
                name: ByteString("n\(node)"),
                address: "listed:8300",
                directoryID: "directory one"
            )
        }
        try state.apply(.recordCluster(RecordCluster(level: .three, id: id, members: members)))
    }

    @Test func `a cluster gets its ID once, and newer records of its members stay`() throws {
        let state = try StateFixture()
        #expect(try admit(state, "n4", at: "moved:8300") == .member(.admitted(4)))
        try state.apply(.dismissMember(RemoveMember(node: 2)))
        try record(state, id: "first")
        try record(state, id: "second")
        #expect(
            try names(state) == ["1 n1 listed:8300", "2  ", "3 n3 listed:8300", "4 n4 moved:8300"]
        )
        #expect(try admit(state, "n5", least: 1) == .member(.admitted(5)))
        #expect(try admit(state, "n1", at: "moved:8300") == .member(.admitted(1)))
        let clusters = try state.read { view in try view.members.map(\.clusterID) }
        #expect(clusters == ["first", nil, "first", "first", "first"])
        #expect(try state.read { view in try view.summary.level } == .three)
    }

    @Test func `a name belongs to one data directory until it is removed`() throws {
        let state = try StateFixture()
        #expect(try admit(state, "n4") == .member(.admitted(4)))
        let other = try admit(state, "n4", directoryID: "another")
        #expect(other == .member(.nameTaken(by: 4)))
        try state.apply(.dismissMember(RemoveMember(node: 4)))
        #expect(try names(state) == ["4  "])
        #expect(try admit(state, "n4", directoryID: "another") == .member(.admitted(5)))
    }

    @Test func `a first voter that was removed is on record without a name`() throws {
        let state = try StateFixture()
        try state.apply(.dismissMember(RemoveMember(node: 2)))
        #expect(try names(state) == ["2  "])
    }

    @Test func `the number of a removed initial voter is not reused`() throws {
        let state = try StateFixture()
        try state.apply(.dismissMember(RemoveMember(node: 3)))
        #expect(try admit(state, "n4", least: 3) == .member(.admitted(4)))
        #expect(try names(state) == ["3  ", "4 n4 h:8300"])
    }
}
