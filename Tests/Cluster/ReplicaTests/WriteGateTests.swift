import Bytes
import Fairness
import LogCommands
import Testing
import Watches

@testable import Replica

@Suite struct WriteGateTests {
    private let gate = WriteGate(limits: ReplicaLimits(), clock: { 0 })
    private let full = ReplicaLimits().windowWeight
    private let unbounded = CloseSession().encode(CommandHeader())

    /// - Returns: those that were admitted at once.
    @discardableResult
    private func write(
        _ count: Int,
        _ payload: [UInt8] = [UInt8](repeating: 0, count: 256),
        slot: UInt32,
        of client: String,
        _ position: WriteSender.Position = .pipelined
    ) -> [PendingProposal] {
        (0..<UInt32(count)).compactMap { tag in
            let origin = Origin(loop: 0, slot: ClientSlot(rawValue: slot), generation: 0, tag: tag)
            var proposal = PendingProposal(payload: payload, origin: origin)
            let sender = WriteSender(ShareID(of: client), position)
            return gate.admit(&proposal, of: sender) ? proposal : nil
        }
    }

    private func complete(_ proposals: [PendingProposal]) -> [PendingProposal] {
        for proposal in proposals { gate.window.remove(weight: proposal.origin.weight) }
        gate.batchCompleted(at: 0)
        return gate.release()
    }

    @Test func `clients share the log by cost, and each connection keeps its order`() {
        var batch = write(full, slot: 9, of: "first")
        for slot in UInt32(1)...8 { write(1_000, slot: slot, of: "small") }
        write(100, [UInt8](repeating: 0, count: 51_200), slot: 0, of: "large")
        var log: [Origin] = []
        while !batch.isEmpty {
            batch = complete(batch)
            log += batch.map(\.origin)
        }
        #expect((38...42).contains(log.prefix(4_040).count { $0.slot.rawValue == 0 }))
        for slot in UInt32(1)...8 {
            #expect(log.filter { $0.slot.rawValue == slot }.map(\.tag) == Array(0..<1_000))
        }
        #expect(gate.window.weight == 0 && !gate.isHolding)
    }

    @Test func `lone writes overtake a flood of their address, up to a turn's worth`() {
        #expect(write(1_000, slot: 0, of: "a").count == full)
        #expect((1...100).flatMap { write(1, slot: $0, of: "a", .alone) }.count == 32)
        #expect(write(1, slot: 101, of: "b", .alone).count == 1)
    }

    @Test func `the commands of one request stay together`() {
        let first = write(full, slot: 0, of: "a")
        write(1, slot: 1, of: "b")
        #expect(write(99, slot: 1, of: "b", .continuing).isEmpty)
        #expect(complete([first[0]]).count == 100)
    }

    @Test func `a closed connection's writes are dropped`() {
        let first = write(1_000, slot: 0, of: "a")
        gate.drop(ClientSlot(rawValue: 0))
        write(2, slot: 0, of: "b")
        #expect(complete(first).count == 2)
    }

    @Test func `commands that were dear to apply take more of the window`() {
        _ = complete(write(1, unbounded, slot: 0, of: "a"))
        gate.applied(extraSteps: 1_000_000, for: ClientSlot(rawValue: 0))
        #expect(write(10, unbounded, slot: 1, of: "b").count == 10)
        #expect(write(10, unbounded, slot: 2, of: "a").count == 1)
    }

    @Test(arguments: [false, true])
    func `a window grows with a slow log, and not with a flood`(isFlooded: Bool) {
        var (window, time) = (WriteWindow(weightMin: 100), Int64(0))
        for took in [200] + [Int64](repeating: 8_000, count: 4_000) {
            if isFlooded { window.noteFull() }
            let weight = window.add(bytes: 1, extraSteps: 0)
            window.handOver(at: time)
            time += took
            window.remove(weight: weight)
            window.measure(at: time)
        }
        #expect(window.weightMax == (isFlooded ? 100 : 800))
    }
}
