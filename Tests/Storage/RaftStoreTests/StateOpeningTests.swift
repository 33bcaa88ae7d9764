import Bytes
import LMDB
import Platform
import Raft
import Testing

@testable import RaftStore

/// What a start makes of a state that is intact, damaged, or left by an older version.
@Suite struct StateOpeningTests {
    private let directory = ScratchDirectory()
    private let log: WriteAheadLog
    private let snapshots: SnapshotStore
    private var path: String { "\(directory.path)/state" }
    private var file: String { "\(path)/data.mdb" }
    private var damaged: String { StateDirectory.damagedPath(of: path) }
    private static let value = Array("a value that is in the file".utf8)

    init() throws {
        let wal = "\(directory.path)/wal"
        let settings = LogHistory.settings
        try WriteAheadLog.create(
            wal,
            identity: Sample.identity,
            memberships: Sample.memberships,
            settings: settings
        )
        log = try WriteAheadLog.open(wal, settings: settings)
        let entries = (1...9).map { Entry(index: LogIndex($0), term: Term(1), kind: .empty) }
        try log.write(LogWrite(id: .zero, hardState: HardState(term: Term(1)), entries: entries))
        snapshots = try SnapshotStore(directory: "\(directory.path)/snapshots")
    }

    private func open(
        hasPeers: Bool = false,
        owner: [UInt8] = [1]
    ) throws -> StateDirectory {
        var settings = StateSettings(tables: ["rows"])
        settings.owner = owner
        settings.mapBytes = 64 << 20
        let sources = RebuildSources(snapshots: snapshots, log: log, hasPeers: hasPeers)
        return try StateDirectory.open(path, sources: sources, settings: settings)
    }

    /// Writes 300 rows, and merges them.
    private func fill(_ state: StateDirectory, with value: [UInt8] = value) throws {
        let table = try state.environment.openTables(["rows"])[0]
        var writing = try WriteTransaction(state.environment)
        for key in (100..<400).map({ Array("\($0)".utf8) }) {
            try writing.put(key.rawSpan, value.rawSpan, in: table)
        }
        try writing.commit()
        _ = try state.checkpointer.mergeAll(bytesPerStep: 8_000)
    }

    private func rowCount(_ state: StateDirectory) throws -> Int {
        try SmallNode.rows(of: state.environment, state.environment.openTables(["rows"])[0]).count
    }

    /// Leaves a filled state, a snapshot of it, and a log that needs the snapshot.
    private func leaveCompacted(isClosed: Bool) throws -> SnapshotManifest {
        let state = try open()
        try fill(state)
        let manifest = try snapshots.create(of: state.environment, bytesPerSecondMax: nil) { _ in
            SnapshotCoverage(
                index: LogIndex(8),
                term: Term(1),
                membership: Sample.memberships[0],
                formatVersion: 2
            )
        }
        try log.record(manifest)
        try log.compact(upTo: manifest.index)
        try log.collectGarbage()
        if isClosed { try state.close() }
        return manifest
    }

    private func contents() throws -> [UInt8] {
        try FileSystem.contents(file, bytesMax: 64 << 20) ?? []
    }

    /// Changes one byte of every copy of the value.
    /// - Parameter isNoticed: whether a read or the scan has then found that.
    private func spoil(isNoticed: Bool = true) throws {
        if isNoticed { try SuspectMarker(directory: path).write() }
        var bytes = try contents()
        for place in bytes.indices where bytes[place] == Self.value[0] {
            if bytes[place...].starts(with: Self.value) { bytes[place + 1] = UInt8(place % 31) }
        }
        try File(file, .readWrite).write(bytes.rawSpan, at: 0)
    }

    private func scan(_ state: StateDirectory, between: () throws -> Void = {}) throws {
        var scan = StateScan(of: state)
        while !scan.isComplete {
            try scan.advance(bytesMax: 4_000, in: state)
            try between()
        }
    }

    @Test(arguments: [false, true])
    func `an intact state needs neither its snapshots nor its marker`(isClosed: Bool) throws {
        try snapshots.remove(try leaveCompacted(isClosed: isClosed))
        try FileSystem.remove("\(path)/trust")
        let state = try open()
        #expect(state.origin == (isClosed ? .closedCleanly : .crash))
        #expect(try rowCount(state) == 300)
    }

    @Test(arguments: [false, true])
    func `a damaged state is put aside and rebuilt`(isClosed: Bool) throws {
        _ = try leaveCompacted(isClosed: isClosed)
        try spoil()
        let before = try contents()
        let state = try open()
        #expect("\(state.origin)".hasPrefix("state is damaged (the rows of table rows are not"))
        #expect(try rowCount(state) == 300)
        #expect(try FileSystem.contents(damaged, bytesMax: 64 << 20) == before)
    }

    @Test(arguments: [false, true])
    func `another cluster's state is refused and left as it is`(isClosed: Bool) throws {
        _ = try leaveCompacted(isClosed: isClosed)
        // As a tool does, which knows no owner.
        if isClosed { try open(owner: []).close() }
        let (before, names) = (try contents(), try FileSystem.list(path).sorted())
        let error = #expect(throws: StoreError.self) { _ = try open(owner: [2]) }
        #expect("\(try #require(error))".contains("of different clusters"))
        #expect(try contents() == before && FileSystem.list(path).sorted() == names)
        #expect(try rowCount(open()) == 300)
    }

    @Test func `a closed file that was exchanged for another is put aside`() throws {
        _ = try leaveCompacted(isClosed: true)
        let other = try contents()
        try open().close()
        try FileSystem.remove(file)
        try File(file, .create).write(other.rawSpan, at: 0)
        #expect("\(try open().origin)".contains("not the one that the last clean stop left"))
        #expect(try FileSystem.contents(damaged, bytesMax: 64 << 20) == other)
    }

    @Test func `a start that is interrupted before it stores the sums does not lose them`() throws {
        _ = try leaveCompacted(isClosed: true)
        var options = EnvironmentOptions()
        options.tablesMax = StateSettings.tablesMax
        _ = try Environment(path: path, options: options).openTables([CheckpointRecord.tableName])
        // Without sums, a start would verify all rows.
        #expect(try !open().isVerified)
    }

    @Test func `a damaged state that nothing can rebuild is left as it is`() throws {
        try snapshots.remove(try leaveCompacted(isClosed: true))
        try spoil()
        let (before, names) = (try contents(), try FileSystem.list(path).sorted())
        let error = #expect(throws: StoreError.self) { _ = try open() }
        #expect("\(try #require(error))".contains("nothing was changed"))
        #expect(try contents() == before && FileSystem.list(path).sorted() == names)
    }

    @Test func `with peers it waits for the leader's, and keeps the damaged file across starts`()
        throws
    {
        try snapshots.remove(try leaveCompacted(isClosed: false))
        try spoil()
        let before = try contents()
        for _ in 0..<2 {
            let state = try open(hasPeers: true)
            #expect(try state.origin.awaitsLeader && rowCount(state) == 0)
            #expect(try DivergenceMarker(directory: path).isLost)
            #expect(try FileSystem.contents(damaged, bytesMax: 64 << 20) == before)
        }
    }

    @Test
    func `a read, a merge, a snapshot and the scan find damage, and the next start then does`()
        throws
    {
        _ = try leaveCompacted(isClosed: false)
        try spoil(isNoticed: false)
        do {
            let state = try open()
            #expect(state.origin == .crash && !state.isVerified)
            #expect(throws: LMDBError.corrupted(.cursor)) { try rowCount(state) }
            #expect(throws: SnapshotError.self) {
                try SnapshotCopier(state.environment, to: snapshots.copyPath).advance(
                    bytesMax: 9_000
                )
            }
            #expect(throws: LMDBError.corrupted(.cursor)) { try fill(state, with: [1]) }
            #expect(throws: StoreError.self) { try scan(state) }
        }
        try SuspectMarker(directory: path).write()
        #expect("\(try open().origin)".contains("rebuilding the state from snapshot"))
        #expect(!SuspectMarker(directory: path).exists)
    }

    @Test func `a scan agrees with the sums while merges change rows on both sides of it`() throws {
        let state = try open()
        try fill(state)
        var length = 0
        try scan(state) {
            length += 1
            try fill(state, with: [UInt8](repeating: 1, count: length == 3 ? 5_000 : length))
        }
        #expect(length > 3)
    }

    @Test func `a state that an older version left open is rebuilt, even in the same boot`() throws
    {
        _ = try leaveCompacted(isClosed: true)
        try IntegrityMarker(directory: path).markOpen()
        #expect("\(try open().origin)".hasPrefix("an older version did not close the state"))
        #expect(!FileSystem.exists(damaged))
    }

    @Test func `an older version trusts a closed state and no other`() throws {
        let state = try open()
        try fill(state)
        #expect(try IntegrityMarker(directory: path).verdict().mayBeTorn)
        try state.close()
        #expect(try IntegrityMarker(directory: path).verdict() == .closedCleanly)
        #expect(try state.checkpointer.file.statistics().entries == 1, "it has no other table")
    }

    @Test func `the marker of what was applied survives a replay, and has a checksum`() throws {
        _ = try open()
        for index in [UInt64(7), 3] {
            try AppliedMarker(directory: path).advance(to: LogIndex(index), term: Term(1)) { _ in }
        }
        let applied = try AppliedMarker.read(directory: path)?.position
        var restored = log.restoredState(applied: .zero)
        restored.commit(
            through: AppliedPosition(index: LogIndex(8), term: Term(2), mayBeTorn: false),
            in: log
        )
        restored.commit(through: applied, in: log)
        #expect(restored.hardState.commit == LogIndex(7))
        try File("\(path)/applied", .readWrite).write([UInt8(9)].rawSpan, at: 7)
        #expect(try AppliedMarker.read(directory: path) == nil)
    }
}
