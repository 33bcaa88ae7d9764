import ConsulServer
import MetricTypes
import Raft
import Replica
import Synchronization
import Testing
import VirtualReplica

/// Reports of requests that need no event from the replica.
@Suite("Reports of refused requests") struct ReportTests {

    /// Collects reports.
    private final class Told: Sendable {
        let reports = Mutex<[RequestReport]>([])
    }

    private func node(_ told: Told) throws -> TestNode {
        var services = ServerServices.unavailable
        services.requests.isTracing = true
        services.requests.traceOneIn = 1
        services.requests.deliver = { report in told.reports.withLock { $0.append(report) } }
        return try TestNode(services: services)
    }

    /// Reports of clients over IPv6 had no address.
    @Test(
        "a client is told of by its address",
        arguments: [
            ("::1", "[::1]:1"), ("::ffff:10.0.0.1", "10.0.0.1:1"), ("10.0.0.1", "10.0.0.1:1"),
        ]
    )
    func addresses(_ address: String, _ expected: String) throws {
        let told = Told()
        let node = try node(told)
        #expect(try node.connect(from: address).ask("GET", "/v1/status/leader").status == 200)
        #expect(told.reports.withLock { $0.last?.client } == expected)
    }

    @Test("a token in the path is not reported")
    func misplacedToken() throws {
        let told = Told()
        let node = try node(told)
        #expect(try node.connect().ask("GET", "/v1/kv/x&token=s3cret").status == 404)
        #expect(told.reports.withLock { $0.last?.subject } == "x&token=…")
    }

    @Test("a snapshot that is refused has not ended before it began")
    func snapshot() throws {
        let told = Told()
        let node = try node(told)
        let client = try node.connect()
        try node.replica.advance(milliseconds: 70)
        #expect(try client.ask("GET", "/v1/snapshot").status == 500)
        let report = try #require(told.reports.withLock { $0.last })
        #expect(report.kind == "GET /v1/snapshot")
        #expect(report.ended == report.began)
    }

    @Test("a read that is refused as its node is removed took as long as it waited")
    func read() throws {
        let told = Told()
        let node = try node(told)
        let client = try node.connect()
        node.replica.isPaused = true
        try client.request("GET", "/v1/kv/a?consistent")
        try #require(try client.received().isEmpty)
        node.replica.sharedStatus.update { $0.isRemoved = true }
        try node.replica.advance(milliseconds: 3_000)
        #expect(TestAnswer(try client.received()).status == 500)
        let report = try #require(told.reports.withLock { $0.last })
        let took = report.ended - report.began
        #expect(took > 0 && took <= 3_000_000, "\(took)")
    }
}
