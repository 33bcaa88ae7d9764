import Logging
import Platform
import Testing
import TransportSecurity

@testable import KeyRotation

@Suite struct LocalKeysTests {
    private func policy(_ numbers: [Int]) -> PeerKeyPolicy {
        PeerKeyPolicy(keys: numbers.map { testKeys[$0] })
    }

    private func start(in directory: String?, _ numbers: [Int]) throws -> LocalKeys {
        let logger = Logger(label: "keys") { _ in SwiftLogNoOpLogHandler() }
        let keys = LocalKeys(directory: directory, logger: logger)
        try keys.load(configured: policy(numbers))
        return keys
    }

    /// Returns the error.
    private func change(_ keys: LocalKeys, _ kind: KeyringChange.Kind, _ number: Int) async
        -> String?
    {
        let (id, change) = (UInt64.random(in: .min ... .max), KeyringChange(kind, testKeys[number]))
        _ = await keys.perform(KeyOrder(command: id, step: .claim, change: change))
        let confirmed = await keys.perform(KeyOrder(command: id, step: .confirm, change: change))
        if let error = confirmed.error { return error }
        return await keys.perform(KeyOrder(command: id, step: .apply, change: change)).error
    }

    @Test func `the file wins unless the configuration adds a key to a present one`() async throws {
        let directory = try FileSystem.makeTemporaryDirectory("keys")
        let keys = try start(in: directory, [0])
        for new in 1...2 {
            #expect(await change(keys, .install, new) == nil)
            #expect(await change(keys, .use, new) == nil)
            #expect(await change(keys, .remove, new - 1) == nil)
        }
        let cases: [([Int], [Int])] = [
            ([0], [2]), ([1], [2]), ([], [2]), ([3], [2]),
            ([2, 3], [2, 3]), ([3, 2], [3, 2]), ([3], [3]),
        ]
        for (configured, used) in cases {
            try keys.load(configured: policy(configured))
            #expect(keys.policy == policy(used))
            #expect(try start(in: directory, configured).policy == policy(used))
        }
        #expect(try start(in: directory, [0]).policy == policy([0]))
        try FileSystem.replace("\(directory)/keyring.json", with: [], in: directory)
        #expect(throws: CredentialError.self) { try start(in: directory, [0]) }
        try FileSystem.removeDirectory(directory)
        #expect(await change(keys, .install, 4)?.contains(directory) == true)
        #expect(keys.policy == policy([3]))
    }

    @Test func `without a file, changes outlast a reload, up to the limit`() async throws {
        let keys = try start(in: nil, [0])
        for number in 1..<16 { #expect(await change(keys, .install, number) == nil) }
        #expect(await change(keys, .install, 16)?.contains("full") == true)
        try keys.load(configured: policy([0]))
        #expect(keys.policy == policy(Array(0..<16)))
    }

    @Test func `a message opens only whole, with its key, and as its kind`() throws {
        let order = KeyOrder(
            command: .max,
            step: .apply,
            change: KeyringChange(.install, testKeys[2])
        )
        let sealed = try order.sealed(with: testKeys[1])
        #expect(KeyOrder.open(sealed, with: testKeys)?.message.change?.key == testKeys[2])
        #expect(KeyOrder.open(sealed, with: [testKeys[0], testKeys[2]]) == nil)
        #expect(testKeys[1].open(sealed, purpose: KeyPoll.purpose) == nil)
        for count in 0..<sealed.count - 2 {
            #expect(KeyOrder.open(Array(sealed.prefix(count)), with: [testKeys[1]]) == nil)
        }
        #expect(!"\(order)".contains(testKeys[2].base64))
    }
}
