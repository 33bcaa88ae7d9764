import Bytes
import Crypto
import Foundation
import Platform
import Raft
import RaftStore
import StateMachine
import Testing

@testable import Backup

/// What happens to a directory of backups over the years. The snapshots hold no real state.
@Suite final class SharedDirectoryTests {
    private let path: String
    private let series = BackupSeries(clusterID: [7])
    private var survey = BackupSurvey()

    init() throws { path = try FileSystem.makeTemporaryDirectory("roost-backups") }

    deinit { try? FileManager.default.removeItem(atPath: path) }

    private func directory(_ name: String) -> BackupDirectory {
        BackupDirectory(directory: path, node: name, series: series)
    }

    /// Its time is its index.
    @discardableResult
    private func snapshot(_ name: String, at index: UInt64, hasLog: Bool = true) throws -> String {
        let state = [UInt8](repeating: 0, count: 4_096)
        let manifest = SnapshotManifest(
            index: LogIndex(index),
            term: Term(1),
            membership: MembershipRecord(index: .zero, membership: Membership(voters: [NodeID(1)])),
            byteCount: state.count,
            sha256: Array(SHA256.hash(data: state)),
            formatVersion: 2
        )
        var head = ArchiveHead(
            manifest: manifest,
            clusterID: [7],
            node: name,
            time: Int64(index),
            counts: StateCounts(StateSummary())
        )
        head.logBranch = hasLog ? 0 : nil
        var writer = try ArchiveWriter(head, state: File("/dev/zero", .readOnly))
        return try UnfinishedFile.write(at: "\(path)/.new", in: path) { file in
            while let piece = try writer.next() { try file.append(piece.rawSpan) }
            return directory(name).path(at: "20270101T000000Z", index: index)
        }
    }

    @discardableResult
    private func log(_ name: String, _ range: ClosedRange<UInt64>, term: UInt64 = 1) throws
        -> String
    {
        let (folder, first) = (directory(name).log, LogIndex(range.lowerBound))
        try FileSystem.makeDirectory(folder.path)
        var block = LogBlockWriter(series: series, first: first)
        for _ in range { block.add(term: Term(term), kind: .normal, payload: RawSpan()) }
        return try UnfinishedFile.write(at: "\(path)/.new", in: path) { file in
            try block.flush { try file.append($0) }
            return folder.filePath(of: first...LogIndex(range.upperBound))
        }
    }

    private func coverage(isLogWritten: Bool = true) throws -> BackupCoverage {
        var backups = directory("n-1")
        return try survey.run(&backups, isLogWritten: isLogWritten)
    }

    private func cut(_ path: String) throws {
        try File(path, .readWrite).truncate(to: FileSystem.status(path).size - 1)
    }

    /// After a server was replaced under a new name, `snapshot verify` failed for ever.
    @Test func `what has expired behind a former server's files is no gap`() throws {
        try snapshot("n-1", at: 10)
        try log("n-1", 10...20)
        try log("n-2", 41...50)
        #expect(try BackupSet(path).gaps.count == 1)
        try snapshot("n-2", at: 45)
        #expect(try BackupSet(path).gaps.isEmpty)
        try snapshot("n-2", at: 30)
        #expect(try BackupSet(path).gaps.count == 1)
    }

    @Test func `the files that no member will delete are counted`() throws {
        let files = [try snapshot("n-1", at: 10), try log("n-1", 10...20)]
        let size = try files.reduce(0) { try $0 + FileSystem.status($1).size }
        #expect(try directory("n").leftoverBytes(members: ["n", "n-1"]) == 0)
        #expect(try directory("n").leftoverBytes(members: ["n"]) == size)
        var restored = directory("n-1")
        restored.series = BackupSeries(clusterID: [8])
        _ = try restored.snapshots()
        #expect(try restored.leftoverBytes(members: ["n-1"]) == size)
    }

    @Test func `files that are cut off later no longer count`() throws {
        try snapshot("n-1", at: 10)
        let (file, newest) = (try log("n-1", 10...20), try snapshot("n-1", at: 25))
        try log("n-1", 21...30)
        #expect(try coverage().damage == nil && coverage().unbrokenSince == nil)
        try cut(file)
        #expect(try coverage().damage?.through == LogIndex(20))
        #expect(try coverage().unbrokenSince == 25)
        try log("n-2", 5...22)
        #expect(try coverage().unbrokenSince == nil)
        var backups = directory("n-1")
        _ = try backups.snapshots()
        try cut(newest)
        #expect(try backups.snapshots().own.map(\.index) == [LogIndex(10), nil])
    }

    /// A gap that no snapshot followed yet hid all gaps, and the status promised any moment.
    @Test func `only the times of the newest unbroken part count, whatever follows it`() throws {
        try snapshot("n-1", at: 10)
        try log("n-1", 10...20)
        try log("n-1", 31...40)
        #expect(try coverage().unbrokenSince == 10 && coverage().endsAtGap)
        try snapshot("n-1", at: 35)
        #expect(try coverage().unbrokenSince == 35 && !coverage().endsAtGap)
        try log("n-1", 51...60)
        #expect(try coverage().unbrokenSince == 35 && coverage().endsAtGap)
        try snapshot("n-1", at: 45)
        #expect(try coverage().unbrokenSince == 45 && coverage().newestTime == 45)
        try snapshot("n-1", at: 55)
        try log("n-2", 70...80)
        #expect(try coverage().unbrokenSince == 55 && !coverage().endsAtGap)
    }

    /// While the log failed and snapshots went on, the status promised any moment between them.
    @Test(arguments: [false, true])
    func `the times between a failing log and a later snapshot do not count`(hasFile: Bool) throws {
        try snapshot("n-1", at: 10)
        if hasFile { try log("n-1", 10...20) }
        #expect(try coverage(isLogWritten: false).unbrokenSince == nil)
        try snapshot("n-1", at: 45)
        #expect(try coverage(isLogWritten: false).unbrokenSince == 45)
        #expect(try coverage(isLogWritten: true).unbrokenSince == nil)
        try log("n-2", 5...45)
        #expect(try coverage(isLogWritten: false).unbrokenSince == nil)
    }

    @Test func `the times before the log was turned on do not count`() throws {
        try snapshot("n-1", at: 10, hasLog: false)
        #expect(try coverage().oldestTime == 10)
        try snapshot("n-1", at: 20)
        try log("n-1", 20...30)
        #expect(try coverage().oldestTime == 20 && coverage().unbrokenSince == nil)
    }

    @Test(arguments: ["n-1", "n-2"], [15, 25] as [UInt64])
    func `a copy of the cluster that writes here is noticed`(_ name: String, _ end: UInt64) throws {
        try log("n-1", 10...20)
        try log("n-3", 10...18)
        #expect(try coverage().conflict == nil)
        let copied = try log(name, 12...end, term: 2)
        #expect(try coverage().conflict?.description.contains(copied) == true)
        try FileSystem.remove(copied)
        #expect(try coverage().conflict == nil)
    }

    @Test func `a reader follows merged files, and takes deleted ones for no damage`() throws {
        let expired = try log("n-1", 1...10)
        for first: UInt64 in [11, 21] { try log("n-1", first...(first + 9)) }
        let backups = try BackupSet(path)
        try FileSystem.remove(expired)
        for _ in 0..<2 { try directory("n-1").log.merge(snapshots: []) {} }
        var count = 0
        backups.forEachItem(LogIndex(1)...LogIndex(30)) { item in
            if case .entry = item { count += 1 }
            return true
        }
        #expect(count == 20 && backups.flaws.isEmpty && backups.deletedPaths == [expired])
    }

    @Test func `a check whose only snapshot is deleted begins again`() throws {
        try log("n-1", 1...10)
        let expired = try snapshot("n-1", at: 5)
        let count = try BackupSet.reading(
            path,
            cluster: nil,
            report: { Issue.record("\($0)") },
            { backups in
                try FileSystem.remove(expired)
                _ = try ChainCheck(backups, scratch: "/tmp")
                return backups.snapshots.count
            }
        )
        #expect(count == 0)
    }

    @Test func `a directory that cannot be synced is used, and a failed sync leaves no file`()
        throws
    {
        // Like many shares, procfs answers EINVAL.
        try UnfinishedFile.write(at: "\(path)/.new", in: "/proc") { _ in "\(path)/kept" }
        func writeWithFailingSync() throws {
            try UnfinishedFile.write(at: "\(path)/.new", in: "\(path)/gone") { _ in "\(path)/lost" }
        }
        #expect(throws: DiskError.self) { try writeWithFailingSync() }
        #expect(try FileSystem.list(path) == ["kept"])
    }

    @Test func `a share may call an open directory missing when it is synced`() {
        #expect(BackupVolume.lacksDirectorySync(DiskError(.sync, "share", code: ENOENT)))
        #expect(!BackupVolume.lacksDirectorySync(DiskError(.open, "share", code: ENOENT)))
        #expect(!BackupVolume.lacksDirectorySync(DiskError(.sync, "share", code: EIO)))
    }

    @Test func `trying a directory leaves nothing behind`() throws {
        for place in [path, "\(path)/new"] { try BackupVolume.tryWriting(in: place) }
        #expect(throws: DiskError.self) { try BackupVolume.tryWriting(in: "\(self.path)/a/b") }
        #expect(try FileSystem.list(path).isEmpty)
    }
}
