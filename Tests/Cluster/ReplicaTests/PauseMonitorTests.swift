import Clocks
import Testing
import TimeLiterals

@testable import Replica

@Suite struct PauseMonitorTests {
    private struct Node {
        var monitor = PauseMonitor()
        var now: MonotonicTime = 0

        mutating func run(seconds: Int64) {
            for _ in 0..<seconds * 20 { pause(50) }
        }

        mutating func pause(_ duration: Milliseconds, times: Int = 1) {
            for _ in 0..<times {
                now += duration
                monitor.tick(now: now)
            }
        }
    }

    @Test(
        arguments: [(60_000, 1, false), (700, 3, false), (700, 5, true), (250, 60, false)]
            as [(Int64, Int, Bool)]
    )
    func `a leader hands over after repeated pauses only`(length: Int64, count: Int, wants: Bool) {
        var node = Node()
        node.run(seconds: 1)
        node.pause(Milliseconds(length), times: count)
        #expect(node.monitor.wantsTransfer == wants)
    }

    @Test func `a node that pauses a little is neither asked to leave nor to take over`() {
        var node = Node()
        node.run(seconds: 1)
        #expect(node.monitor.isSteady)
        node.pause(700, times: 2)
        #expect(!node.monitor.isSteady && !node.monitor.wantsTransfer)
        node.run(seconds: 21)
        #expect(node.monitor.isSteady)
    }

    @Test func `a transfer is repeated after a while, and its node rests for ten minutes`() {
        var node = Node()
        node.pause(700, times: 9)
        node.monitor.transferBegan(now: node.now)
        #expect(!node.monitor.wantsTransfer)
        node.run(seconds: 5)
        #expect(node.monitor.wantsTransfer)
        node.run(seconds: 590)
        #expect(!node.monitor.isSteady)
        node.run(seconds: 5)
        #expect(node.monitor.isSteady)
    }
}
