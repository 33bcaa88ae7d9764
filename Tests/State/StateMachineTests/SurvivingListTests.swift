import Bytes
import LogCommands
import Testing

@testable import StateMachine

/// A restore opened the znodes that had been closed since the snapshot. Then it gave the snapshot's
/// data the present lists, and so showed an old password to everybody.
extension SurvivorTests {
    private static let user = Identity(scheme: "digest", id: "user:hash")
    private static let closed = [ACLEntry(permissions: .all, identity: user)]

    private func close(_ path: ByteString, in state: StateFixture) throws {
        try setList(Self.closed, of: path, in: state)
    }

    private static func only(_ name: String, _ permissions: Permissions = .all) -> [ACLEntry] {
        let identity = Identity(scheme: "digest", id: ByteString("\(name):hash"))
        return [ACLEntry(permissions: permissions, identity: identity)]
    }

    private func setList(_ list: [ACLEntry], of path: ByteString, in state: StateFixture) throws {
        let operation = SetACLOperation(path: path, acl: list, version: -1)
        let owner = IdentityList([Identity(scheme: "super", id: "")])
        #expect(try state.znode(.setACL(operation, owner)).error == nil)
    }

    private func list(of path: String, in state: StateFixture) throws -> [ACLEntry]? {
        let bytes = Array(path.utf8)
        return try state.read { view in
            guard let id = try view.znode(bytes.rawSpan)?.acl else { return nil }
            return try view.aclEntries(id)
        }
    }

    private func isClosed(_ path: String, in state: StateFixture) throws -> Bool {
        try state.setData(path, "") == .failed(.noAuth)
    }

    @Test(arguments: [ClusterLevel.thirteen, .fourteen, .fifteen], [false, true])
    func `from level 14 on a closed znode opens only on request`(
        level: ClusterLevel,
        revivesTokens: Bool
    ) throws {
        let (state, paths) = (try Self.cluster("own", level: level), ["/again", "/" + Self.long])
        for path in paths { try state.create(path, "old") }
        let saved = try save(state, revivesTokens: revivesTokens)
        try state.delete("/again")
        try state.create("/again", acl: Self.closed)
        try close(ByteString(paths[1]), in: state)
        for _ in 0..<2 {
            try restore(saved, into: state)
            for path in paths {
                #expect(try state.data(path) == Array("old".utf8))
                #expect(try isClosed(path, in: state) == (level >= .fourteen && !revivesTokens))
                #expect(try state.setData(path, "", as: [Self.user]).error == nil)
            }
        }
    }

    @Test func `a znode that is open by default opens none of the snapshot`() throws {
        let other = try Self.cluster("other")
        try other.create("/secret", acl: Self.closed)
        try close("/", in: other)
        try live.create("/secret")
        try restore(try save(other))
        #expect(try isClosed("/", in: live) && isClosed("/secret", in: live))
    }

    @Test func `a past state takes the narrower lists, also of deleted znodes`() throws {
        for path in ["/a", "/gone"] { try live.create(path) }
        try live.create("/opened", acl: Self.closed)
        let past = try StateFixture(copying: live)
        for path: ByteString in ["/a", "/gone"] { try close(path, in: live) }
        try setList([.open], of: "/opened", in: live)
        try live.delete("/gone")
        let report = try live.read {
            try past.machine.repeatRevocations(of: $0, revivesTokens: false, lists: nil)
        }
        #expect(report.refusal == nil && report.lines.count == 2)
        for path in ["/a", "/gone", "/opened"] {
            #expect(try list(of: path, in: past) == Self.closed)
        }
        try expectNoFlaw(in: past)
    }

    @Test(
        arguments: ["own", "other"] as [ByteString],
        [nil, .present, .snapshot] as [ListChoice?]
    )
    func `the narrower list counts, and the user chooses between others`(
        cluster: ByteString,
        choice: ListChoice?
    ) throws {
        let source = cluster == "own" ? live : try Self.cluster(cluster)
        let wide = Self.closed + [ACLEntry(permissions: .read, identity: .anyone)]
        let before = ["/widened": Self.closed, "/narrowed": wide, "/changed": Self.closed]
        for (path, list) in before { try source.create(path, "secret", acl: list) }
        var saved = try save(source)
        saved.lists = choice
        let after = ["/widened": wide, "/narrowed": Self.closed, "/changed": Self.only("new")]
        for (path, list) in after {
            try live.delete(path)
            try live.create(path, acl: list)
        }
        guard let choice else {
            let refusal = try #require(try decide(saved).report.refusal)
            #expect(refusal.contains("at /changed. ") && refusal.contains("?lists=present"))
            return
        }
        #expect(try restore(saved).contains("keeps its later access list: znode /narrowed"))
        for path in ["/widened", "/narrowed"] {
            #expect(try list(of: path, in: live) == Self.closed)
        }
        #expect(
            try list(of: "/changed", in: live) == (choice == .present ? after : before)["/changed"]
        )
    }

    enum Removal: CaseIterable { case deleted, createdAgain, restoredAway }

    @Test(arguments: Removal.allCases, ["/db", "/" + long])
    func `a list that was narrowed before its znode went still counts`(_ way: Removal, path: String)
        throws
    {
        let empty = try save(live)
        try live.create(path, "secret")
        let saved = try save(live)
        try close(ByteString(path), in: live)
        if way == .restoredAway { try restore(empty) } else { try live.delete(path) }
        if way == .createdAgain { try live.create(path) }
        for _ in 0..<2 {
            try restore(saved)
            #expect(try list(of: path, in: live) == Self.closed)
            try live.delete(path)
        }
    }

    @Test func `a narrowing does not count before the snapshot, or once it is taken back`() throws {
        for path in ["/earlier", "/reopened"] { try live.create(path) }
        try close("/earlier", in: live)
        try live.delete("/earlier")
        try live.create("/earlier")
        let saved = try save(live)
        try close("/reopened", in: live)
        for path in ["/earlier", "/reopened"] { try live.delete(path) }
        try live.create("/reopened")
        try setList([.open], of: "/reopened", in: live)
        #expect(try restore(saved).isEmpty)
        for path in ["/earlier", "/reopened"] { #expect(try list(of: path, in: live) == [.open]) }
    }

    @Test func `a long list is remembered by its first entries, which need a choice`() throws {
        try live.create("/db")
        var saved = try save(live)
        let users = (0..<400).flatMap { Self.only("user\($0)") }
        try setList(users, of: "/db", in: live)
        try live.delete("/db")
        #expect(try decide(saved).report.refusal?.contains("deleted: /db. ") == true)
        saved.lists = .present
        #expect(
            try restore(saved) == ["has only the first entries of its later access list: znode /db"]
        )
        let list = try #require(try list(of: "/db", in: live))
        #expect((100..<400).contains(list.count) && users.starts(with: list))
    }

    @Test func `a stranger's import ends no memory of a list`() throws {
        try live.create("/db", "secret")
        let saved = try save(live)
        try close("/db", in: live)
        try live.delete("/db")
        let revival = CreateRequest.revival(ZnodeRevival(owner: 0, version: 0, sequence: 0))
        let create = CreateOperation(
            path: "/db",
            data: [],
            acl: [.open],
            request: revival,
            options: []
        )
        #expect(try live.znode(.createZnode(create, .none)).error == nil)
        try restore(saved)
        #expect(try list(of: "/db", in: live) == Self.closed)
    }

    enum Reopening: CaseIterable { case rewind, revivedTokens, chosenList }

    /// The remembered list locked the programs out again at the next restore.
    @Test(arguments: Reopening.allCases)
    func `a list that the user has brought back ends the memory of another`(_ way: Reopening) throws
    {
        let own = Self.only("owner")
        try live.create("/db", acl: own)
        let saved = try save(live)
        var asked = try save(live, revivesTokens: way == .revivedTokens)
        asked.lists = way == .chosenList ? .snapshot : nil
        try close("/db", in: live)
        try live.delete("/db")
        if way == .rewind {
            let revival = CreateRequest.revival(ZnodeRevival(owner: 0, version: 0, sequence: 0))
            let create = CreateOperation(
                path: "/db",
                data: [],
                acl: own,
                request: revival,
                options: []
            )
            #expect(try live.znode(.createZnode(create, IdentityList([Self.user]))).error == nil)
        } else {
            try restore(asked)
        }
        #expect(try restore(saved).isEmpty && list(of: "/db", in: live) == own)
    }

    @Test func `the memory of lists is limited, and a restore does not guess beyond it`() throws {
        try live.create("/db")
        var saved = try save(live)
        try close("/db", in: live)
        try live.delete("/db")
        func fill(_ range: Range<Int>) throws {
            try live.machine.edit(at: live.index) { batch throws(StateError) in
                for number in range {
                    let removed = RemovedList(index: batch.entry.index, list: [UInt8(number % 2)])
                    try batch.remember(removed, at: RemovedList.hash(Array("\(number)".utf8)))
                }
            }
        }
        try fill(1..<Int(RemovedList.capacity))
        #expect(try decide(saved).report.lines == ["keeps its later access list: znode /db"])
        try fill(0..<1)
        #expect(try decide(saved).report.refusal?.contains("deleted: /db. ") == true)
        saved.lists = .snapshot
        #expect(try decide(saved).report.refusal == nil)
        let prefix = RemovedList.tag + [3]
        var listCount = 0
        try live.read { view in
            try view.scan(prefix.rawSpan, in: view.tables.meta) { _, _ in
                listCount += 1
                return true
            }
        }
        #expect(listCount == 2, "a list is stored once, and goes with its last user")
    }

    @Test(arguments: [false, true])
    func `a snapshot from before level 15 needs a choice if lists were in use`(usesLists: Bool)
        throws
    {
        let state = try Self.cluster("own", level: .fourteen)
        try state.create("/db")
        let saved = try save(state)
        if usesLists { try close("/db", in: state) }
        try state.delete("/db")
        try state.machine.raiseLevel(to: .newest)
        #expect((try decide(saved, by: state).report.refusal != nil) == usesLists)
    }

    @Test(arguments: [false, true])
    func `level 14 gets no snapshot whose data it would show to others`(isWidened: Bool) throws {
        let state = try Self.cluster("own", level: .fourteen)
        try state.create("/db", acl: Self.closed + Self.only("reader", .read))
        let saved = try StateFixture(copying: state)
        try setList(Self.closed + Self.only("reader", isWidened ? .all : []), of: "/db", in: state)
        var source = try RestoreSource(saved.environment, saved.tables, scope: .everything)
        try state.read { try source.decide(by: $0, now: Self.now) }
        #expect((source.report.refusal?.contains("grant more: /db") == true) == isWidened)
    }

    @Test(arguments: [false, true])
    func `a list that is set during the upload stops the last step`(deletes: Bool) throws {
        try live.create("/db")
        let saved = try save(live)
        let outcome = try race(saved) {
            try close("/db", in: live)
            if deletes { try live.delete("/db") }
        }
        #expect(outcome == .outdated)
        try restore(saved)
        #expect(try list(of: "/db", in: live) == Self.closed)
    }

    @Test(arguments: [false, true])
    func `a znode that is created again with a narrower list stops the last step`(wasOpen: Bool)
        throws
    {
        try live.create("/db", acl: wasOpen ? [.open] : Self.closed + Self.only("reader"))
        let outcome = try race(try save(live)) {
            try live.delete("/db")
            try live.create("/db", acl: Self.closed)
        }
        #expect(outcome == .outdated)
    }

    @Test func `a second decision begins with the snapshot's lists`() throws {
        try live.create("/db")
        let copy = try StateFixture(copying: live)
        var source = try RestoreSource(copy.environment, copy.tables, scope: .everything)
        for name in ["first", "second"] {
            try setList(Self.only(name), of: "/db", in: live)
            try live.read { try source.decide(by: $0, now: Self.now) }
            #expect(source.report.refusal == nil && source.report.lines.count == 1)
            #expect(try list(of: "/db", in: copy) == Self.only(name))
        }
    }

    @Test func `an ephemeral znode hides no narrowing of its path`() throws {
        try live.openSession(Self.first)
        for (path, flags) in [("/db", Int32(0)), ("/owned", 1)] {
            try live.create(path, flags: flags, session: Self.first)
        }
        let past = try StateFixture(copying: live)
        for path: ByteString in ["/db", "/owned"] { try close(path, in: live) }
        try live.delete("/db")
        try live.create("/db", flags: 1, session: Self.first)
        _ = try live.read {
            try past.machine.repeatRevocations(of: $0, revivesTokens: false, lists: nil)
        }
        for path in ["/db", "/owned"] { #expect(try list(of: path, in: past) == Self.closed) }
    }

    @Test func `a past state knows the later lists of znodes that it lacks`() throws {
        let past = try StateFixture(copying: live)
        for path in ["/living", "/gone"] { try live.create(path) }
        let saved = try save(live)
        for path: ByteString in ["/living", "/gone"] { try close(path, in: live) }
        try live.delete("/gone")
        _ = try live.read {
            try past.machine.repeatRevocations(of: $0, revivesTokens: false, lists: nil)
        }
        try past.machine.forgetMembers(skippingTo: live.index)
        past.index = live.index
        try restore(saved, into: past)
        for path in ["/living", "/gone"] { #expect(try list(of: path, in: past) == Self.closed) }
    }

    @Test func `znodes that come and go during the upload stop nothing`() throws {
        for path in ["/closed", "/plain"] { try live.create(path) }
        try close("/closed", in: live)
        try live.create("/born", acl: Self.closed)
        let outcome = try race(try save(live)) {
            for path in ["/closed", "/plain"] { try live.delete(path) }
            for path in ["/plain", "/new"] { try live.create(path) }
            try close("/new", in: live)
            try live.delete("/born")
        }
        #expect(outcome == .restored(index: live.index))
    }
}
