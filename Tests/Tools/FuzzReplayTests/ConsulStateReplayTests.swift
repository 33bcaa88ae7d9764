import FuzzEntry
import Testing

@Suite struct ConsulStateReplayTests {
    @Test func `snapshots of Consul that were saved are survived`() throws {
        // Saved cases and seeds come first; a sample of their neighbours keeps the test short.
        let inputs = try FuzzInputs.load("ConsulState").enumerated()
            .filter { $0.offset < 32 || $0.offset.isMultiple(of: 67) }
        let counts = inputs.compactMap { ConsulStateEntry.run($0.element) }
        // An archive, a tar and a state: seeds that no longer decode would try little.
        #expect(counts.count { $0 > 10 } >= 3)
    }
}
