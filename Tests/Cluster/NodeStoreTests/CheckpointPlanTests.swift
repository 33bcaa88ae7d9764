import LMDB
import Raft
import RaftStore
import Testing

@testable import NodeStore

struct CheckpointPlanTests {
    /// The second in which a merge begins, where a full layer has 100 MiB.
    private func secondOfMerge(layerMebibytes: Int, writesUntil lastWrite: Int) -> Int? {
        let room = StateRoom(fileBytes: 900 << 20, spareBytes: 100 << 30)
        var plan = CheckpointPlan(room: room, memoryBytes: 16 << 30, applied: LogIndex(0))
        var file = FileFacts()
        file.use.active.savedBytes = layerMebibytes << 20
        file.use.active.memoryBytes = layerMebibytes << 20
        return (0...100).first { second in
            let applied = LogIndex(UInt64(min(second, lastWrite)))
            while let job = plan.nextJob(file, applied: applied, now: Int64(second) * 1_000) {
                if job == .begin(.merge) { return true }
            }
            return false
        }
    }

    @Test func `a large layer is merged when the writes pause`() {
        #expect(secondOfMerge(layerMebibytes: 25, writesUntil: 10) == 15)
    }

    @Test func `a layer that is small or still written to waits for its minute`() {
        #expect(secondOfMerge(layerMebibytes: 24, writesUntil: 10) == 60)
        #expect(secondOfMerge(layerMebibytes: 99, writesUntil: 100) == 60)
    }
}
