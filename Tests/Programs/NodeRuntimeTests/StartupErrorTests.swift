import NodeRuntime
import Testing

@Suite struct StartupErrorTests {
    @Test func `what another start meets again is told from what may pass`() {
        let name = StartupError.otherNode(directory: "/d", owner: "n1", name: "n2")
        #expect(name.isConfiguration)
        #expect(StartupError.clusterOfOne(directory: "/d").isConfiguration)
        #expect(!StartupError.notReady(seconds: 60).isConfiguration)
        #expect(!StartupError.join("nobody answers").isConfiguration)
    }
}
