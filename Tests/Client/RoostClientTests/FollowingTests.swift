import Foundation
import Testing

@testable import RoostClient

@Suite(.timeLimit(.minutes(5))) struct FollowingTests {
    let cluster = ScriptedCluster()
    let roost: Roost

    init() throws { roost = try cluster.client() }

    let tooOld = #"event: error\#ndata: {"Reason":"too-old","Message":"","Retry":false}\#n\#n"#

    func start(_ id: String) -> String { "event: start\nid: \(id)\ndata: {}\n\n" }

    func change(_ id: String, _ key: String, _ action: String = "set") -> String {
        let head = #""Index":\#(id.prefix { $0 != "." }),"Ordinal":0,"Time":"","Kind":"key""#
        let data = #"{\#(head),"Action":"\#(action)","Key":"\#(key)"}"#
        return "event: change\nid: \(id)\ndata: \(data)\n\n"
    }

    func first<Element>(_ count: Int, of updates: Roost.Updates<Element>) -> Task<
        [Element], any Error
    > {
        Task { try await updates.prefix(count).reduce(into: []) { $0.append($1) } }
    }

    @Test func `a stream resumes within a transaction, with each change once`() async throws {
        let changes = first(3, of: roost.changes(of: .prefix("")))
        let cutOff = String(change("5", "y").dropLast())
        try await cluster.call("http://a/").stream(start("4"), change("5.0", "x"), cutOff)
        try await cluster.call("http://b/v1/roost/changes?prefix=&index=5.0")
            .stream(start("5.0"), change("5.0", "x"), change("5", "y"), change("6", "z"))
        #expect(try await changes.value.map(\.name) == ["x", "y", "z"])
        #expect(cluster.isIdle)
    }

    @Test func `history is lost only when no server has it`() async throws {
        let changes = first(2, of: roost.changes(of: .key("x"), after: .init(index: 4)))
        try await cluster.call("http://a/").reply("", status: 410)
        try await cluster.call("http://b/").stream(start("4"), change("5", "x"), tooOld)
        try await cluster.call("http://a/v1/roost/changes?key=x&index=5").stream(start("5"), tooOld)
        #expect(await changes.failure?.code == .historyLost)
    }

    @Test func `states never go back, show whole transactions, and pass a gap`() async throws {
        let states = first(3, of: roost.keys.states(prefix: ""))
        try await cluster.call("changes").stream(
            start("3"),
            change("4", "old"),
            change("5", "old", "delete"),
            change("6.0", "z")
        )
        let read = listing(record("m", index: 2), record("n", index: 3))
        try await cluster.call("recurse").reply(read, index: 5)
        try await cluster.call("index=6.0").stream(
            start("6.0"),
            change("6.1", "m", "delete"),
            change("6", "a"),
            tooOld
        )
        try await cluster.call("index=6").reply("", status: 410)
        try await cluster.endPause()
        try await cluster.call("changes").stream(start("9"))
        try await cluster.call("recurse").reply("", status: 404, index: 9)
        #expect(
            try await states.value.map { $0.map(\.key) } == [["m", "n"], ["a", "n", "z"], []]
        )
    }

    @Test func `a later read brings what the stream has hidden, and skips no state`() async throws {
        let states = first(4, of: roost.keys.states(prefix: ""))
        try await cluster.call("changes").stream(start("3"))
        try await cluster.call("recurse").reply("", status: 404, index: 3)
        let resumed = try await cluster.call("index=3")
        cluster.jump(to: ClientLimits.reloadPeriod)
        resumed.stream(start("3"), change("5", "a"), change("6", "b"), change("7", "b", "delete"))
        let read = listing(record("a", index: 5), record("hidden", index: 4))
        try await cluster.call("recurse").reply(read, index: 7)
        let names = try await states.value.map { $0.map(\.key) }
        #expect(names == [[], ["a"], ["a", "b"], ["a", "hidden"]])
    }

    @Test func `a read without the right does not empty the state of a later write`() async throws {
        let states = first(3, of: roost.keys.states(prefix: ""))
        try await cluster.call("changes").stream(start("3"))
        let read = try await cluster.call("recurse")
        read.reply(listing(record("a", index: 2)), index: 3)
        let resumed = try await cluster.call("index=3")
        cluster.jump(to: ClientLimits.reloadPeriod)
        resumed.stream(start("3"), change("4", "b"), change("6", "c"))
        try await cluster.call("recurse").reply("", status: 404, index: 4)
        #expect(try await states.value.last?.map(\.key) == ["a", "b", "c"])
    }

    @Test func `leaders come from blocking queries at Consul, also after a restore`() async throws {
        func leader(_ name: String) -> String {
            listing(record("e/.lock", name, index: 2, session: name))
        }
        let leaders = first(3, of: roost.leaders(of: "e"))
        for _ in 0..<2 { try await cluster.call("changes").reply("", status: 404) }
        try await cluster.call("kv/e/.lock").reply("", status: 404, index: 7)
        try await cluster.call("index=7").reply(leader("x"), index: 8)
        try await cluster.call("index=8").reply(leader("x"), index: 3)
        try await cluster.endPause()
        try await cluster.call("index=3").reply(leader("y"), index: 4)
        #expect(try await leaders.value.map { $0?.name } == [nil, "x", "y"])
    }

    @Test func `a sequence fails if no server has ever responded`() async throws {
        let instances = first(1, of: roost.instances(of: "web"))
        try await cluster.call("http://a/")
        try await cluster.fire(at: 2_000)
        try await cluster.call("http://b/")
        cluster.jump(to: .seconds(17))
        try await cluster.fire(at: 4_000)
        #expect(await instances.failure?.code == .unavailable)
    }

    @Test func `cancellation ends a sequence without an error`() async throws {
        let changes = first(1, of: roost.changes(of: .subtree("/")))
        try await cluster.call("changes")
        changes.cancel()
        #expect(try await changes.value.isEmpty)
        #expect(cluster.isIdle)
    }

    @Test func `a position is read from its text, and ordered`() {
        let texts = ["4", "5.0", "5.9", "5.10", "5"]
        let positions = (texts + ["", "5.", "5.1.2", "-1"]).compactMap { Roost.Position($0) }
        #expect(positions.reversed().sorted().map(\.description) == texts)
        #expect(Array(APIRequest.json(positions[1])) == Array(#""5.0""#.utf8))
    }
}
