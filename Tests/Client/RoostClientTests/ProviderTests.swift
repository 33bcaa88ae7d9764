import AsyncHTTPClient
import Configuration
import Foundation
import Testing

@testable import RoostClient

@Suite(.timeLimit(.minutes(5))) struct ProviderTests {
    private let cluster = ScriptedCluster()

    private func snapshot(_ values: [String: String]) -> KeySnapshot {
        KeySnapshot(prefix: "app", secrets: .specific(["app/db/password"]))
            .with(values.map { Roost.Entry(record("app/\($0)", $1, index: 1)) })
    }

    private func provider(_ values: [String: String]) throws -> RoostProvider {
        let roost = try cluster.client(Roost.Configuration(servers: ["a"]))
        return RoostProvider(roost, snapshot: snapshot(values))
    }

    private static let conversions: [(String, ConfigType, ConfigContent?)] = [
        (" a b\r\n", .string, "a b"), ("", .string, ""), ("-8\n", .int, .int(-8)),
        ("8.5", .double, 8.5), ("Yes\n", .bool, true), ("0", .bool, false),
        ("a\n", .bytes, .bytes([97, 10])), ("a,", .byteChunkArray, .byteChunkArray([[97, 44]])),
        ("a, b,\n", .stringArray, .stringArray(["a", "b"])), ("\n", .intArray, .intArray([])),
        ("1, 2", .intArray, .intArray([1, 2])), ("1.5", .doubleArray, .doubleArray([1.5])),
        ("true,no", .boolArray, .boolArray([true, false])), ("8.5", .int, nil), ("", .int, nil),
        ("99999999999999999999", .int, nil), ("2", .bool, nil), ("1,x", .intArray, nil),
    ]

    @Test(arguments: conversions)
    func `a value has the asked type`(text: String, type: ConfigType, expected: ConfigContent?) {
        let found = try? snapshot(["a/b": text]).value(forKey: "a.b", type: type)
        let value = expected.map { ConfigValue($0, isSecret: false) }
        #expect(found == value.map { LookupResult(encodedKey: "app/a/b", value: $0) })
    }

    @Test(arguments: [ConfigType.string, .stringArray])
    func `bytes that are not UTF-8 are no text`(type: ConfigType) {
        var binary = snapshot([:])
        binary.values["app/a"] = Data([0xff])
        #expect(throws: RoostError.self) { try binary.value(forKey: "a", type: type) }
    }

    @Test func `a secret is marked, and appears in no description or error`() throws {
        let provider = try provider(["db/password": "sesame"])
        let found = try provider.value(forKey: "db.password", type: .string)
        #expect(found.value == ConfigValue("sesame", isSecret: true))
        let error = try #require(throws: RoostError.self) {
            try provider.value(forKey: "db.password", type: .int)
        }
        var text = "\(error)"
        dump((provider, provider.snapshot()), to: &text)
        #expect(!text.contains("sesame"))
    }

    @Test(arguments: [("app", "app/"), ("app/", "app/"), ("", "")])
    func `a new provider has the keys of its folder`(prefix: String, folder: String) async throws {
        let roost = try cluster.client()
        async let provider = RoostProvider(roost, prefix: prefix)
        try await cluster.call("/v1/kv/\(folder)?recurse")
            .reply(listing(record("\(folder)a", "1", index: 1)))
        let config = ConfigReader(provider: try await provider)
        #expect([config.int(forKey: "a"), config.int(forKey: "b")] == [1, nil])
    }

    @Test func `a list that is empty for lack of a right is not taken`() async throws {
        func hideKeys() async throws {
            try await cluster.call("/v1/kv/app/?recurse").reply("", status: 404)
            try await cluster.call("/v1/kv/app/?consistent").reply("Permission denied", status: 403)
        }
        let starting = Task { try await RoostProvider(cluster.client(), prefix: "app") }
        try await hideKeys()
        #expect(await starting.failure?.code == .denied)

        let provider = try provider(["a": "1"])
        async let _ = provider.run()
        try await cluster.call("/changes").reply("", status: 404)
        try await hideKeys()
        try await cluster.fire(at: 5_000)
        // The right returns while a list is under way.
        try await cluster.call("/changes").reply("", status: 404)
        try await cluster.call("/v1/kv/app/?recurse").reply("", status: 404)
        try await cluster.call("/v1/kv/app/?consistent").reply("", status: 404)
        try await cluster.call("/v1/kv/app/?recurse").reply(listing(record("app/a", "1", index: 1)))
        try await cluster.call("/changes")
        #expect(try provider.value(forKey: "a", type: .int).value == 1)
    }

    @Test func `a fetch asks a server, and leaves the snapshot whole`() async throws {
        let config = ConfigReader(provider: try provider(["a": "1"]))
        async let fetched = config.fetchInt(forKey: "a")
        try await cluster.call("/v1/kv/app/a?").reply(listing(record("app/a", "2", index: 2)))
        #expect(try await fetched == 2)
        #expect(config.int(forKey: "a") == 1)
    }

    @Test func `a watcher gets the newest value of its key, and nothing for others`() async throws {
        let provider = try provider(["a": "1"])
        var values: [ConfigValue?] = []
        let rest = try await provider.watchValue(forKey: "a", type: .int) { updates in
            values.append(try await updates.first { _ in true }?.get().value)
            provider.publish(snapshot(["a": "2"]))
            provider.publish(snapshot(["a": "3"]))
            values.append(try await updates.first { _ in true }?.get().value)
            provider.publish(snapshot([:]))
            values.append(try await updates.first { _ in true }?.get().value)
            provider.publish(snapshot(["b": "1"]))
            return updates
        }
        #expect(values == [1, 3, nil])
        #expect(await rest.reduce(0) { count, _ in count + 1 } == 0)
        #expect(provider.watcherCount == 0)
    }

    @Test func `values outlast an outage and a refusal, and then change together`() async throws {
        let provider = try provider(["a": "1", "b": "1"])
        let running = Task { await provider.run() }
        let pairs = try await provider.watchSnapshot { snapshots in
            try await cluster.call("/changes").fail(.remoteConnectionClosed)
            try await cluster.endPause()
            let refused = try await cluster.call("/changes")
            cluster.jump(to: .milliseconds(500))
            refused.reply("Permission denied", status: 403)
            try await cluster.fire(at: 5_500)
            // Consul has no streams.
            try await cluster.call("/changes").reply("", status: 404)
            let kept = await snapshots.first { _ in true }
            try await cluster.call("/v1/kv/app/?recurse")
                .reply(listing(record("app/a", "2", index: 2), record("app/b", "2", index: 2)))
            return try [kept, await snapshots.first { _ in true }].map { snapshot in
                try ["a", "b"].map { try snapshot?.value(forKey: $0, type: .int).value }
            }
        }
        #expect(pairs == [[1, 1], [2, 2]])
        running.cancel()
        await running.value
        #expect(cluster.isIdle)
    }
}
