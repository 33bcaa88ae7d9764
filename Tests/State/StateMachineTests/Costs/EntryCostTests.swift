import CMalloc
import ChangeRecords
import Fairness
import LogCommands
import Synchronization
import Testing

@testable import StateMachine

/// Measures the heap. Arenas are no part of it; `BufferTests` shows that they overflow into files.
@Suite struct EntryCostTests {
    private static let counts = [300, 3_000]
    /// Allows for the changes of short names, which do not reach their limit at these counts.
    private static let slackBytes = 1 << 20

    /// The test has a process of its own, since other tests would change the heap.
    @Test func `no kind of entry takes more memory, or more than linear work, in a larger state`()
        async
    {
        await #expect(processExitsWith: .success) { try EntryCostTests.compareAllKinds() }
    }

    private static func compareAllKinds() throws {
        var unspent: [Crowd: [StateFixture]] = [:]
        for kind in CommandKind.allCases {
            let entries = CostlyEntry.all(of: kind)
            #expect(!entries.isEmpty)
            for entry in entries {
                let states =
                    try unspent[entry.crowd] ?? counts.map { try entry.crowd.state(count: $0) }
                unspent[entry.crowd] = entry.isLinear ? nil : states
                #expect(try entry.command(states[0]).kind == kind)
                let small = try cost(of: entry, in: states[0])
                let large = try cost(of: entry, in: states[1])
                let figures: Comment = "\(kind) in \(entry.crowd): \(small), then \(large)"
                // A move has two changes for each check: at the new node, and at the old one.
                let slack = kind == .changeService ? 2 * slackBytes : slackBytes
                #expect(large.heapBytes <= small.heapBytes + slack, figures)
                // The lower limit shows that the command has met its crowd.
                let growth = Double(large.steps + 1) / Double(small.steps + 1)
                #expect((entry.isLinear ? 2...11 : 0...1.1).contains(growth), figures)
            }
        }
    }

    private static func cost(of entry: CostlyEntry, in state: StateFixture) throws -> (
        heapBytes: Int, steps: Int
    ) {
        // The scrubber's work at a checkpoint is not the command's.
        if StateMark.isCheckpoint(state.index + 1) { try state.applyPayload([]) }
        var recording = Machine.Recording(previousBefore: .max)
        (recording.limits.changeBytesMax, recording.limits.previousBytesMax) = (64 << 10, 64 << 10)
        (state.machine.recording, state.machine.resultBytesMax) = (recording, 64 << 10)
        let payload = try entry.command(state).encode(state.header(session: StateFixture.session))
        let before = heapBytes
        let peak = Atomic(0)
        let meter = StepBudget(steps: .max) {
            peak.max(heapBytes, ordering: .relaxed)
            return true
        }
        state.machine.meter = meter
        state.index += 1
        _ = try state.machine.apply([.init(index: state.index, term: 1, payload: payload)]) { _ in
            peak.max(heapBytes, ordering: .relaxed)
        }
        return (peak.load(ordering: .relaxed) - before, .max - meter.stepsLeft)
    }

    private static var heapBytes: Int {
        let use = mallinfo2()
        return use.uordblks + use.hblkhd
    }
}
