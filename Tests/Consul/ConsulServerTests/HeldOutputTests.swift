import Bytes
import ConsulProtocol
import ConsulServer
import LogCommands
import Testing
import VirtualReplica

/// Each heartbeat with another output was an entry, and woke all watchers of its service.
@Suite struct HeldOutputTests {
    private let node: TestNode

    init() throws {
        node = try TestNode { $0.limits.outputDelayMilliseconds = 20_000 }
        try node.raiseLevel()
    }

    /// Leaves "first" in the catalog, and "last" held back.
    private func begin(ttl: String) throws {
        let web = #"{"Name":"web","Check":{"TTL":"\#(ttl)","Status":"passing"}}"#
        _ = try node.connect().ask("PUT", "/v1/agent/service/register", web)
        for note in ["first", "second", "last"] { try report("pass", note) }
    }

    private func report(_ verb: String, _ note: String) throws {
        let path = "/v1/agent/check/\(verb)/service:web?note=\(note)"
        try #require(try node.connect().ask("PUT", path).status == 200)
    }

    private func catalog(afterSeconds seconds: Int = 0) throws -> String {
        for _ in 0..<seconds { try node.replica.advance(milliseconds: 1_000) }
        return try node.connect().ask("GET", "/v1/health/checks/web").body
    }

    @Test func `the last output is shown at once, and reaches the catalog later`() throws {
        try begin(ttl: "1h")
        #expect(try node.connect().ask("GET", "/v1/agent/checks").body.contains(#""last""#))
        #expect(try catalog(afterSeconds: 9).contains(#""first""#))
        #expect(try catalog(afterSeconds: 23).contains(#""last""#))
    }

    @Test(arguments: [false, true])
    func `a new status is written at once, and stays`(isElsewhere: Bool) throws {
        try begin(ttl: "1h")
        if isElsewhere {
            let update = UpdateCheck(
                node: "n1",
                checkID: "service:web",
                status: .critical,
                output: "down"
            )
            try node.replica.leaderProposes(update.encode(CommandHeader()))
        } else {
            try report("fail", "down")
        }
        #expect(try catalog().contains(#""down""#))
        #expect(try catalog(afterSeconds: 32).contains(#""down""#))
    }

    @Test func `an output is dropped when the status has changed and returned elsewhere`() throws {
        try begin(ttl: "1h")
        for status in [CheckStatus.critical, .passing] {
            let update = UpdateCheck(
                node: "n1",
                checkID: "service:web",
                status: status,
                output: "first"
            )
            try node.replica.leaderProposes(update.encode(CommandHeader()))
        }
        #expect(try catalog(afterSeconds: 32).contains(#""first""#))
    }

    @Test func `an expiry quotes the last output`() throws {
        try begin(ttl: "2s")
        let expiry = UpdateCheck(
            node: "n1",
            checkID: "service:web",
            status: .critical,
            output: "",
            expired: true,
            term: 1
        )
        try node.replica.leaderProposes(expiry.encode(CommandHeader()))
        let text = try catalog(afterSeconds: 5)
        #expect(text.contains("follows): last") && text.contains("critical"))
    }
}
