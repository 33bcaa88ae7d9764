import ByteStreams
import Bytes
import Foundation
import Import
import LogCommands
import StateMachine
import Testing

/// Data directories that real servers left when they were killed.
@Suite struct ZooKeeperRecordedTests {
    @Test(arguments: ["3.4-without-snapshot", "3.4", "3.8-gzip", "3.9-ensemble", "3.9-snappy"])
    func `the tree and the sessions are those of the real server`(_ name: String) throws {
        let scene = try ZooKeeperScene(recorded: name)
        let imported = try scene.imported()
        #expect(imported.lines.symmetricDifference(try scene.expectedLines) == [])
        let sessions = imported.sessions.map { "\($0.id.value) \(Hexadecimal.text($0.password))\n" }
        #expect(sessions.contains(try scene.text("session.txt")))
        let hasDigest = ["3.8-gzip", "3.9-ensemble"].contains(name)
        let lastZxid = try #require(imported.fact("last zxid"))
        #expect((imported.fact("digest") == "matches at \(lastZxid)") == hasDigest)
        #expect(imported.report.lastIndex == (name == "3.9-ensemble" ? 2 : 1) << 32)
        #expect(imported.znodes["/zookeeper"]?.stat.childCount == 2)
    }

    @Test func `zxids go on above an epoch that has no transaction yet`() throws {
        let scene = try ZooKeeperScene(recorded: "3.9-ensemble")
        try scene.write(Array("7".utf8), to: "acceptedEpoch")
        #expect(try scene.imported(from: scene.files).report.lastIndex == 8 << 32)
    }

    @Test(arguments: ["3.4", "3.8-gzip", "3.9-snappy"], [true, false])
    func `a damaged snapshot is skipped aloud`(_ name: String, isCut: Bool) throws {
        let scene = try ZooKeeperScene(recorded: name)
        let snapshots = try scene.names(.snapshot)
        try scene.change(snapshots[1]) { isCut ? $0.removeLast(30) : ($0[$0.count / 2] ^= 4) }
        let imported = try scene.imported()
        #expect(imported.fact("snapshot") == snapshots[0])
        #expect(imported.report.warnings.contains { $0.contains("\(snapshots[1]): ") })
        #expect(imported.lines == (try scene.expectedLines))
        try scene.change(snapshots[0]) { $0.removeLast() }
        #expect(scene.refusal().contains("\(snapshots[1]): "))
    }

    @Test func `an older snapshot is no substitute if the logs end before the newer`() throws {
        let scene = try ZooKeeperScene(recorded: "3.4")
        try scene.write(Array("ZKSN".utf8), to: "snapshot.fffff")
        #expect(scene.refusal().contains("snapshot.fffff: cut off at offset 4"))
    }

    @Test func `a missing log is refused`() throws {
        let scene = try ZooKeeperScene(recorded: "3.4")
        let logs = try scene.names(.log)
        try scene.remove(scene.names(.snapshot)[1])
        try scene.remove(logs[logs.count - 2])
        #expect(scene.refusal().contains("are missing"))
    }

    @Test func `logs in a directory of their own must be named`() throws {
        let (scene, logs) = (try ZooKeeperScene(recorded: "3.9-ensemble"), try ZooKeeperScene())
        for name in try scene.names(.log) {
            try logs.write(scene.read(name), to: name)
            try scene.remove(name)
        }
        #expect(scene.refusal().contains("--log-dir"))
        #expect(logs.refusal().contains("no snapshot"))
        #expect(try scene.imported(logDirectory: logs.path).lines == scene.expectedLines)
    }

    @Test func `a single snapshot without logs is imported only by force`() throws {
        let scene = try ZooKeeperScene(recorded: "3.9-ensemble")
        for name in try scene.names(.log) + scene.names(.snapshot).dropLast() {
            try scene.remove(name)
        }
        #expect(scene.refusal().contains("no transaction logs"))
        let warnings = try scene.imported(isForced: true).report.warnings
        #expect(warnings.contains { $0.contains("no transaction logs") })
    }

    @Test func `an outdated directory of logs is refused`() throws {
        let scene = try ZooKeeperScene(recorded: "3.9-ensemble")
        let older = try ZooKeeperScene(recorded: "3.9-ensemble")
        try older.remove(older.names(.log)[2])
        try scene.remove(scene.names(.snapshot)[1])
        #expect(throws: ImportError.self) { try scene.imported(logDirectory: older.path) }
    }

    @Test func `the file of a snapshot needs its logs, or force`() throws {
        let scene = try ZooKeeperScene(recorded: "3.9-ensemble")
        let file = "\(scene.files)/\(try scene.names(.snapshot)[1])"
        #expect(scene.refusal(from: file).contains("lacks all later writes"))
        #expect(try scene.imported(from: file, isForced: true).lines != scene.expectedLines)
        #expect(
            try scene.imported(from: file, logDirectory: scene.path).lines == scene.expectedLines
        )
    }

    @Test func `a server that writes during the import is refused`() throws {
        let scene = try ZooKeeperScene(recorded: "3.9-ensemble")
        let log = "\(scene.files)/\(try scene.names(.log)[2])"
        let error = #expect(throws: ImportError.self) {
            try scene.imported { _, _, _ in
                let time = Date(timeIntervalSince1970: 1)
                try? FileManager.default.setAttributes([.modificationDate: time], ofItemAtPath: log)
            }
        }
        #expect(error?.description.contains("still running") == true)
    }

    @Test func `a tree that differs from the digest is refused unless forced`() throws {
        let scene = try ZooKeeperScene(recorded: "3.9-ensemble")
        let name = try scene.names(.snapshot)[1]
        // Other data under the right checksum, as after an error of memory.
        try scene.change(name) { bytes in
            let seal = bytes.count - 13 - 21 - 33
            bytes[(bytes.firstRange(of: "/large".utf8)?.upperBound ?? 0) + 100] ^= 1
            var output = ByteWriter()
            output.append(Array(bytes[..<(seal + 13)]))
            var checksum = Adler32()
            checksum.add(bytes.rawSpan.extracting(first: seal))
            output.patch(UInt32(checksum.value), at: seal + 4)
            bytes = output.bytes
        }
        #expect(scene.refusal().contains("does not match ZooKeeper's digest"))
        let forced = try scene.imported(isForced: true)
        #expect(forced.fact("digest")?.hasPrefix("differs") == true)
        #expect(forced.report.warnings.contains { $0.contains("--force") })
    }

    @Test func `a cut log is refused, and a torn end is dropped aloud`() throws {
        let scene = try ZooKeeperScene(recorded: "3.9-ensemble")
        let name = try #require(try scene.names(.log).last)
        let last = try #require(try Self.offsets(in: scene.read(name)).last)
        try scene.change(name) { $0.removeSubrange((last + 50)...) }
        #expect(scene.refusal().contains("\(name): cut off at offset \(last + 50)"))
        #expect(try scene.imported(isForced: true).znodes["/lock"] != nil)
        try scene.change(name) { $0 += [UInt8](repeating: 0, count: 4_096) }
        let imported = try scene.imported()
        #expect(imported.znodes["/last"] == nil)
        #expect(imported.znodes["/lock"] != nil)
        #expect(imported.report.warnings.contains { $0.contains("record at offset \(last),") })
    }

    @Test func `a log that ends anywhere gives the records before`() throws {
        let log = try Self.shortLog()
        let ends = try Self.offsets(in: log).dropFirst() + [log.count]
        for length in 16...log.count {
            for padding in [0, 300] {
                let cut = log.prefix(length) + [UInt8](repeating: 0, count: padding)
                #expect(try Self.offsets(in: Array(cut)).count == ends.count { $0 <= length })
            }
        }
    }

    /// ZooKeeper takes a wrong length or end mark for the end of the log, and starts.
    @Test func `no damage in the middle of a log passes for its end`() throws {
        let log = try Self.shortLog()
        let last = try #require(try Self.offsets(in: log).last)
        let padded = log + [UInt8](repeating: 0, count: 70_000)
        for place in 16..<(last + 12) {
            for value in [0, padded[place] ^ 1] where value != padded[place] {
                var damaged = padded
                damaged[place] = value
                #expect(throws: SourceError.self, "\(value) at \(place)") {
                    try Self.offsets(in: damaged)
                }
            }
        }
        var overwritten = padded
        overwritten.replaceSubrange(20..<28, with: [1, 2, 3, 4, 0, 0, 200, 0])
        #expect(throws: SourceError.self) { try Self.offsets(in: overwritten) }
    }

    @Test func `an export is imported as the same tree`() throws {
        let scene = try ZooKeeperScene(recorded: "3.9-ensemble")
        let (data, out) = ("\(scene.path)/roost", "\(scene.path)/out")
        let options = ImportOptions(source: scene.path, dataDirectory: data)
        _ = try DataImport.run(.zookeeper, options, progress: { _, _, _ in }) {
            job throws(ImportError) in try ZooKeeperImport.fill(job, from: scene.path)
        }
        let export = ZooKeeperExport(to: out) { _, _, _ in }
        try export.open()
        let result = try export.write(dataDirectory: data)
        try export.close()
        #expect(try FileManager.default.contentsOfDirectory(atPath: out) == ["version-2"])
        #expect(result.snapshotPath == "\(out)/version-2/snapshot.300000000")
        #expect(try scene.text("out/version-2/currentEpoch") == "3")
        #expect(try scene.text("out/version-2/acceptedEpoch") == "3")
        #expect(result.lostSessions == 0)
        let (first, second) = (try scene.imported(), try scene.imported(from: out, isForced: true))
        #expect(second.lines == first.lines)
        #expect(second.sessions == first.sessions)
        #expect(second.report.imported == first.report.imported)
        #expect(throws: ImportError.self) { try ZooKeeperExport(to: out) { _, _, _ in }.open() }
    }

    /// The first three records of a real log.
    private static func shortLog() throws -> [UInt8] {
        let scene = try ZooKeeperScene(recorded: "3.9-ensemble")
        let log = try scene.read(scene.names(.log)[0])
        return Array(log.prefix(try offsets(in: log)[3]))
    }

    private static func offsets(in log: [UInt8]) throws -> [Int] {
        var reader = try LogReader(MemorySource(log, path: "log", pieceBytes: 4_000))
        var offsets: [Int] = []
        while try reader.next() != nil { offsets.append(reader.offset) }
        return offsets
    }
}
