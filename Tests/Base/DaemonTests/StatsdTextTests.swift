import MetricTypes
import Testing

@testable import Daemon

@Suite struct StatsdTextTests {
    private func lines(
        _ metrics: [Metric],
        hasTags: Bool = false,
        _ change: (inout MetricNaming) -> Void = { _ in }
    ) -> [String] {
        var naming = MetricNaming()
        change(&naming)
        return StatsdText(naming: naming, hasTags: hasTags)
            .lines(metrics: metrics, changes: metrics.filter { $0.kind != .gauge })
    }

    private let three: [Metric] = [
        .gauge("consul.raft.peers", 3, ""), .real("roost.load", 0.25, ""),
        .counter("consul.raft.apply", 7, ""), .counter("consul.idle", 0, ""),
    ]

    @Test func `gauges have the host's name, except for DogStatsD`() {
        let plain = ["consul.h.raft.peers:3|g", "roost.h.load:0.25|g", "consul.raft.apply:7|c"]
        #expect(lines(three) { $0.hostName = "h" } == plain)
        let tagged = lines(three, hasTags: true) { naming in
            (naming.hostName, naming.prefix, naming.tags) = ("h", "x", ["a:b"])
        }
        let wanted = ["x.raft.peers:3|g", "x.roost.load:0.25|g", "x.raft.apply:7|c"]
        #expect(tagged == wanted.map { $0 + "|#a:b" })
    }

    @Test func `a name of one word gets the prefix`() {
        let found = lines([.gauge("process_open_fds", 9, "")]) { $0.hostName = "h" }
        #expect(found == ["consul.h.process_open_fds:9|g"])
    }

    @Test func `the longest prefix decides, with or without the host`() {
        let found = lines(three) { naming in
            (naming.hostName, naming.sendsByDefault) = ("h", false)
            naming.rules = ["consul.raft": true, "consul.raft.app": false]
        }
        #expect(found == ["consul.h.raft.peers:3|g"])
    }

    @Test func `a label begins no other field or line`() {
        let sample = Metric.Sample(.real(-1), labels: [Metric.Label("peer", "a:1|c\nb,c")])
        let metric = Metric("consul.lag", .gauge, "", [sample])
        #expect(lines([metric]) == ["consul.lag.a_1_c_b_c:0|g", "consul.lag.a_1_c_b_c:-1|g"])
        #expect(lines([metric], hasTags: true).last == "consul.lag:-1|g|#peer:a:1_c_b_c")
    }

    @Test func `few samples stand for many, with their rate`() {
        var times = Distribution()
        times.add(2, times: 900_000)
        times.add(7, times: 100_000)
        let found = lines([.summary("consul.t", times, "")])
        let (low, high) = ("consul.t:0.002|ms|@0.00005", "consul.t:0.007|ms|@0.00005")
        #expect(found == Array(repeating: low, count: 45) + Array(repeating: high, count: 5))
    }

    @Test func `packets hold whole lines`() {
        let line = String(repeating: "x", count: 699)
        let packets = MetricSink.packets(of: [line, line, line].joined(separator: "\n"))
        #expect(packets.map(\.count) == [1_400, 700])
    }
}
