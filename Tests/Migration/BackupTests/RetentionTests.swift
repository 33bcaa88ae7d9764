import Bytes
import Platform
import Raft
import SeededRandom
import Testing

@testable import Backup

@Suite struct RetentionTests {
    private let series = BackupSeries(clusterID: [1, 2, 3])

    private func file(_ first: UInt64, _ last: UInt64) -> LogFileName {
        LogFileName(stem: "a-b/n-1-", series: series, range: LogIndex(first)...LogIndex(last))
    }

    @Test func `only a node's own names are its backups, and none is replaced`() throws {
        let path = try FileSystem.makeTemporaryDirectory("roost-backups")
        defer { try? FileSystem.removeDirectory(path) }
        var backups = BackupDirectory(directory: path, node: "a/b", series: series)
        let others = [
            "a_b-20260101T000000Z-.snap", "a_b-20260101T000000Z-1.snap.bak", "a_b-x-1.snap",
            "a_b-c-20260101T000000Z-1.snap", "c-20260101T000000Z-1.snap",
        ]
        for name in others { _ = try File("\(path)/\(name)", .create) }
        let (own, temporary) = (
            backups.path(at: "20260101T000000Z", index: 7), backups.unfinishedPath
        )
        func write(_ bytes: [UInt8]) throws {
            try UnfinishedFile.write(at: temporary, in: path) {
                try $0.append(bytes.rawSpan)
                return own
            }
        }
        try write([1])
        #expect(throws: DiskError.self) { try write([2]) }
        #expect(try FileSystem.contents(own) == [1] && !FileSystem.exists(temporary))
        #expect(try FileSystem.status(own).permissions == 0o600)
        #expect(try backups.snapshots().own == [KeptSnapshot(path: own, index: nil)])
    }

    @Test func `a log file's name is read back, and other names are refused`() {
        #expect(LogFileName(path: file(5, 1 << 62).path) == file(5, 1 << 62))
        for ending in ["0-1.rlog", "2-1.rlog", "1-\(UInt64.max).rlog", "1-2.rlog.partial"] {
            #expect(LogFileName(path: "n1-\(series.text)-\(ending)") == nil)
        }
    }

    /// Pruning deleted the new backup, and kept those of a clock that had been ahead.
    @Test func `the backup just written is kept, even if others have later names`() {
        let all = ["2026", "2030", "2031"].map { KeptSnapshot(path: $0, index: LogIndex(1)) }
        #expect(Retention.expired(of: all, keeping: 2, newest: "2026") == [all[1]])
    }

    @Test func `the snapshot that a clock far ahead causes displaces no other`() {
        var all = ["2026", "2027"].map { KeptSnapshot(path: $0, index: LogIndex(1)) }
        all.append(KeptSnapshot(path: "2099", index: LogIndex(2), time: .max, isExtra: true))
        #expect(Retention.expired(of: all, keeping: 2, newest: "2099").isEmpty)
    }

    @Test func `merging and pruning keep every state from the oldest snapshot on`() {
        var random = SeededGenerator(suite: "RetentionTests")
        for count in 1...6 {
            var (files, snapshots) = ([LogFileName: Int](), [KeptSnapshot]())
            var (last, scheduled) = (UInt64(0), [KeptSnapshot]())
            for round in 1_000..<1_040 {
                for _ in 0..<Int.random(in: 1...12, using: &random) {
                    let name = file(last + 1, last + .random(in: 1...5, using: &random))
                    files[name] = 1 << Int.random(in: 8...21, using: &random)
                    last = name.last.rawValue
                }
                let indexes = snapshots.compactMap(\.index)
                let sorted = files.keys.sorted(by: LogFileName.isInOrder)
                let (replaced, rows) = Retention.merges(
                    of: sorted.map { ($0, files[$0] ?? 0) },
                    snapshots: indexes
                )
                for name in replaced.values.joined() { files[name] = nil }
                for row in rows {
                    #expect(zip(row, row.dropFirst()).allSatisfy { $0.last.next == $1.first })
                    let merged = file(row[0].first.rawValue, row[row.count - 1].last.rawValue)
                    #expect(files[merged] == nil && !indexes.contains { merged.range.contains($0) })
                    files[merged] = row.compactMap { files[$0] }.reduce(0, +)
                }
                let isExtra = Bool.random(using: &random)
                let new = KeptSnapshot(path: "\(round)", index: LogIndex(last), isExtra: isExtra)
                snapshots.append(new)
                if !isExtra { scheduled.append(new) }
                let expired = Retention.expired(of: snapshots, keeping: count, newest: new.path)
                snapshots.removeAll(where: expired.contains)
                #expect(snapshots.filter(\.isScheduled) == Array(scheduled.suffix(count)))
                #expect(snapshots.last == new && snapshots.count <= count + 2)
                let oldest = snapshots[0].index ?? .zero
                for name in Retention.expired(of: Array(files.keys), oldestSnapshot: oldest) {
                    files[name] = nil
                }
                let chain = BackupChain(snapshots: [(oldest, true)], files: files.keys.map(\.range))
                #expect(chain.spans == [oldest...LogIndex(last)])
                #expect(files.keys.allSatisfy { $0.last >= oldest })
            }
        }
    }

    @Test func `a state is restorable exactly if a snapshot and every entry lead to it`() {
        var random = SeededGenerator(suite: "RetentionTests")
        func some(_ count: Int) -> [LogIndex] {
            (0..<count).map { _ in LogIndex(.random(in: 1...30, using: &random)) }
        }
        for round in 0..<300 {
            let snapshots = some(round % 4)
            let files = some(round % 11).enumerated().map { $1...$1.advanced(by: $0 % 6) }
            let chain = BackupChain(snapshots: snapshots.map { ($0, true) }, files: files)
            var isReached = false
            for index in (1...40).map({ LogIndex($0) }) {
                let isHeld = files.contains { $0.contains(index) }
                isReached = snapshots.contains(index) || isReached && isHeld
                #expect(chain.spans.contains { $0.contains(index) } == isReached)
                let isInside =
                    snapshots.contains { $0 < index } && files.contains { $0.lowerBound > index }
                #expect(chain.gaps.contains { $0.contains(index) } == (isInside && !isHeld))
            }
        }
    }

    @Test func `a log that ends before older snapshots has a gap`() {
        let chain = BackupChain(
            snapshots: [(LogIndex(1), true)],
            files: [file(1, 5).range],
            due: LogIndex(9)
        )
        #expect(chain.gaps == [file(6, 9).range])
    }

    @Test func `only files before the newest snapshot give way, and only if that helps`() {
        let files = (1...5).map { (file($0, $0), 100 << 20) }
        for (mebibytes, count) in [(1, 1), (150, 2), (300, 3), (301, 0)] {
            let found = Retention.displaced(
                of: files,
                lacking: mebibytes << 20,
                newestSnapshot: LogIndex(4)
            )
            #expect(found == files.prefix(count).map(\.0))
        }
    }

    @Test func `lasting gaps cause few snapshots, and leave the schedule as it is`() {
        var timing = SnapshotTiming(interval: 3_600_000, now: 0)
        var counts: [SnapshotTiming.Work: Int] = [:]
        for now in stride(from: Int64(0), to: 7_200_000, by: 1_000) {
            guard let work = timing.due(at: now, hasGap: true) else { continue }
            timing.complete(work, at: now)
            counts[work, default: 0] += 1
        }
        #expect(counts == [.scheduled: 2, .merge: 7, .extra: 20])
    }
}
