import Bytes
import LogCommands
import StateMachine
import Testing

@Suite struct EnsembleTests {
    private static func line(_ id: Int, _ role: String = "participant") -> String {
        "server.\(id)=h\(id):2888:3888:\(role);0.0.0.0:2181"
    }

    /// A voter whose zoo.cfg has these servers.
    private func member(
        _ node: UInt64,
        id: Int,
        of ids: [Int] = [1, 2, 3],
        isDynamic: Bool = true
    ) throws -> MemberDescription {
        var description = MemberDescription(
            node: node,
            server: try EnsembleServer(line: Self.line(id))
        )
        (description.hasID, description.clientPort) = (true, 2_181)
        (description.waitsForReconfig, description.asksForVote) = (isDynamic, true)
        description.others = try ids.filter { $0 != id }.map { try .init(line: Self.line($0)) }
        return description
    }

    private func three() throws -> Ensemble {
        var ensemble = Ensemble()
        for id in 1...3 { ensemble.apply(.describe(try member(UInt64(id), id: id)), at: 16) }
        return ensemble
    }

    @Test(arguments: [
        ("h:1:2", "h:1:2:participant"), (" h:1:2:Observer ;3 ", "h:1:2:observer;0.0.0.0:3"),
        ("[::1]:1:2;[fe80::1%eth0]:3", "[::1]:1:2:participant;[fe80::1%eth0]:3"),
        ("h:1:2;", "h:1:2:participant"),
    ])
    func `a line is written as ZooKeeper writes it`(_ text: String, _ written: String) throws {
        #expect(try EnsembleServer(id: 7, parsing: text).line == "server.7=\(written)")
    }

    @Test(arguments: [
        "", "h:1", "h:1:1", "h:1:65536", "h:1:2:king", "h:1:2;a:b:3", "[::1:1:2", "a:1:2|b:1:2",
        "h\nversion=0:1:2", "h\\u000a:1:2",
    ])
    func `a malformed line is refused`(_ text: String) {
        #expect(throws: EnsembleSyntaxError.self) { try EnsembleServer(id: 1, parsing: text) }
    }

    @Test func `the first file lists all servers, and a later one waits for a reconfig`() throws {
        var ensemble = Ensemble()
        ensemble.apply(.describe(try member(1, id: 2)), at: 16)
        let text = (1...3).map { Self.line($0) + "\n" }.joined() + "version=10"
        #expect(ensemble.text == text)
        ensemble.apply(.describe(try member(2, id: 1)), at: 17)
        ensemble.apply(.describe(try member(3, id: 4, of: [1, 2, 3, 4])), at: 18)
        #expect(ensemble.text == text)
        #expect([1, 2, 3].map { ensemble.entry(of: $0)?.isToVote } == [true, true, false])
    }

    @Test func `without reconfigs the latest file says which servers are to come`() throws {
        var ensemble = Ensemble()
        ensemble.apply(.describe(try member(1, id: 1, isDynamic: false)), at: 5)
        ensemble.apply(.describe(try member(2, id: 4, of: [2, 4], isDynamic: false)), at: 6)
        #expect(ensemble.listed.map(\.id) == [1, 2, 4])
    }

    @Test func `a role outlives a restart, unless the setting has changed`() throws {
        var ensemble = try three()
        var description = try member(3, id: 3)
        ensemble.apply(.setRole(node: 3, isObserver: true), at: 20)
        ensemble.apply(.describe(description), at: 21)
        #expect(ensemble.entry(of: 3)?.isToVote == false && ensemble.version == 20)
        description.server.isObserver = true
        ensemble.apply(.describe(description), at: 22)
        description.server.isObserver = false
        ensemble.apply(.describe(description), at: 23)
        #expect(ensemble.entry(of: 3)?.isToVote == true)
    }

    @Test(arguments: [true, false])
    func `a new disk gets the line of a replaced member, not of a removed one`(_ isReplaced: Bool)
        throws
    {
        var ensemble = try three()
        ensemble.apply(.setAway(node: 3, isAway: true), at: 20)
        if isReplaced { ensemble.apply(.setReplaced(node: 3), at: 21) }
        ensemble.remove(member: 3, at: 22)
        ensemble.apply(.describe(try member(4, id: 3)), at: 23)
        #expect(ensemble.entry(of: 3) == nil && ensemble.entry(of: 4)?.isToVote == isReplaced)
    }

    @Test func `a learner of an older version stays one, and a given ID is not shared`() throws {
        var ensemble = Ensemble()
        var learner = try member(2, id: 2, of: [], isDynamic: false)
        (learner.hasID, learner.asksForVote) = (false, false)
        ensemble.apply(.describe(learner), at: 5)
        #expect(ensemble.listed.map(\.line) == [Self.line(2, "observer")])
        #expect(ensemble.apply(.describe(try member(1, id: 2)), at: 6) == nil)
        #expect(ensemble.entry(of: 2) == nil)
        #expect(ensemble.apply(.describe(try member(3, id: 2)), at: 7) == 1)
    }

    @Test(arguments: [
        (Reconfiguration(joining: "4=h1:2888:1;2"), ZnodeError.badArguments),
        (Reconfiguration(joining: "server.3=h3:2888:3888;2182"), .badArguments),
        (Reconfiguration(leaving: "2, 3"), .badArguments),
        (Reconfiguration(members: "server.1=h:1:2,group.1=1"), .badArguments),
        (Reconfiguration(leaving: "three"), .marshallingError),
        (Reconfiguration(leaving: "2"), .newConfigNoQuorum),
        (Reconfiguration(joining: line(4)), .newConfigNoQuorum),
    ])
    func `a reconfig is refused while server 3 is down`(
        _ request: Reconfiguration,
        _ error: ZnodeError
    ) throws {
        let ensemble = try three()
        #expect(throws: error) { try request.command(for: ensemble, synced: [1, 2]) }
    }

    @Test func `a reconfig and its result travel between nodes`() {
        var request = Reconfiguration(joining: "", members: "m")
        (request.version, request.header.connection) = (-7, 9)
        request.identities = IdentityList([.anyone])
        #expect(Reconfiguration(decoding: request.encoded) == request)
        #expect(Reconfiguration(decoding: Array(request.encoded.dropLast())) == nil)
        let result = ReconfigurationResult.failed(.newConfigNoQuorum)
        #expect(ReconfigurationResult(decoding: result.encoded) == result)
    }

    @Test func `the state keeps the ensemble, fires its watch, and forgets a removed member`()
        throws
    {
        let state = try StateFixture()
        let record = RecordCluster.Member(node: 1, name: "n1", address: "h:1", directoryID: "d")
        try state.apply(.recordCluster(RecordCluster(level: .four, id: "c", members: [record])))
        let stranger = try state.apply(.changeEnsemble(.describe(try member(2, id: 2))))
        #expect(stranger == .member(.removed))
        let command = EnsembleCommand.describe(try member(1, id: 1, isDynamic: false))
        try state.apply(.changeEnsemble(command))
        var expected = Ensemble()
        expected.apply(command, at: state.index)
        #expect(try state.read { view in try view.ensemble } == expected)
        guard case .znode(let change)? = state.changes.last else {
            Issue.record("no change of a znode")
            return
        }
        #expect(change.kind == .dataChanged && change.path == "/zookeeper/config")
        try state.apply(.dismissMember(RemoveMember(node: 1)))
        #expect(try state.read { view in try view.ensemble?.listed.map(\.id) } == [2, 3])
    }
}
