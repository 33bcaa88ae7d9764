import Bytes
import Testing

@testable import LocalAgent

@Suite struct ServerListTests {
    private static let hosts = ["a", "b", "c"].map { HostPort(host: $0, port: 8_500) }
    private var list = ServerList(hosts, pause: 5_000, random: 1)

    private mutating func next(_ tried: [HostPort] = [], at now: Int64 = 0) -> String? {
        list.next(after: tried, now: now)?.host
    }

    @Test mutating func `one server is asked until it fails`() {
        #expect(next() == "b")
        #expect(next([Self.hosts[1]]) == "c")
        #expect(next(Self.hosts) == nil)
        list.failed(Self.hosts[1], now: 0)
        #expect(next() == "c")
        list.responded(Self.hosts[1])
        #expect(next() == "c")
    }

    @Test mutating func `servers that failed lately are asked last`() {
        for host in Self.hosts[1...] { list.failed(host, now: 0) }
        #expect(next() == "a")
        #expect(next([Self.hosts[0]]) != nil)
        #expect(!list.isHealthy(Self.hosts[1], now: 4_999))
        #expect(list.isHealthy(Self.hosts[1], now: 5_000))
    }

    @Test mutating func `learned servers come and go, those of the configuration stay`() {
        let found = [HostPort(host: "d", port: 8_500), HostPort(host: "a", port: 9_500)]
        list.learn(found)
        #expect(list.addresses.map(\.host) == ["a", "b", "c", "d"])
        #expect(next() == "b")
        list.learn([HostPort(host: "e", port: 8_500)])
        #expect(list.addresses.map(\.host) == ["a", "b", "c", "e"])
        list.learn([])
        #expect(list.addresses.count == 4)
    }

    @Test func `a request is repeated only where that does no harm`() {
        let read = RepeatRule(isRepeatable: true, isWhole: true)
        let write = RepeatRule(isRepeatable: false, isWhole: true)
        #expect(read.allowsAfterLoss && !write.allowsAfterLoss)
        #expect(read.allows(afterStatus: 500) && !write.allows(afterStatus: 500))
        #expect(read.allows(afterStatus: 429) && write.allows(afterStatus: 429))
        #expect(!read.allows(afterStatus: 404))
        #expect(!RepeatRule(isRepeatable: false, isWhole: false).allows(afterStatus: 429))
    }

    @Test(arguments: [
        ("10.0.0.1", "10.0.0.1:8500"), ("10.0.0.1:9500", "10.0.0.1:9500"),
        ("10.0.0.1:8301", "10.0.0.1:8500"), ("consul.example:8300", "consul.example:8500"),
        ("http://10.0.0.1:8500/", "10.0.0.1:8500"), ("fd00::1", "[fd00::1]:8500"),
        ("[fd00::1]", "[fd00::1]:8500"), ("[fd00::1]:9500", "[fd00::1]:9500"),
    ])
    func `addresses of servers are read as operators write them`(_ text: String, _ address: String)
    {
        #expect(ServerAddresses.parse(text, port: 8_500)?.text == address)
    }

    @Test(arguments: ["", "provider=aws tag_key=x", "a:b", ":8500", "http://"])
    func `other texts are no addresses`(_ text: String) {
        #expect(ServerAddresses.parse(text, port: 8_500) == nil)
    }
}
