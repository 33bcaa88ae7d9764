internal import Bytes

/// Gives a file a buffer, and moves the buffer's rows into the file in small durable steps. After a
/// crash between any two of them, the file with its complete runs has exactly the rows of one
/// commit of the buffered environment.
///
/// - A **run** saves the rows that changed since the last one, in the `CheckpointTable`. That is
///   quick, since it writes only their bytes. Its last commit makes it complete.
/// - A **merge** freezes the active layer, saves its last run, and writes its rows to their tables
///   in key order, which costs a page for each row that has no changed neighbour. Meanwhile the
///   runs hide the tables' mixture of old and new rows. Its last commit drops them.
/// - A layer that one commit merges needs no run.
///
/// Complete runs that are found at the start become the frozen layer. One thread at a time uses a
/// checkpointer, which has no clock: its owner decides when to begin, and takes the steps.
package final class Checkpointer {
    /// The buffered view that readers and the writer use. Its commits go to memory.
    package let environment: Environment
    /// The file below the buffer. Only this class may write to it.
    package let file: Environment
    /// The newest commit of `environment` that survives a crash.
    package private(set) var durableID: UInt64

    private struct Run {
        var walk: LayerWalk
        /// Keeps the layer's nodes from being reused while the run reads them.
        let version: BufferVersion
        let isWhole: Bool
        /// Whether it is the last run of the frozen layer.
        let isOfFrozen: Bool
        var nextPiece: UInt64
    }

    private struct Merge {
        var walk: LayerWalk
        /// The piece after the layer's runs.
        var endPiece: UInt64
    }

    private static let freeListAttemptsMax = 10
    /// Each view takes a reader slot, so beyond this count only the end of a merge opens one.
    private static let earlierViewsMax = 64

    private let buffer: ChangeBuffer
    private let table: CheckpointTable
    private let labelRow: (table: Table, key: [UInt8])?
    private let map: Range<Int>
    /// The last committed record, plus what scans have added to its sums since.
    private var record: CheckpointRecord
    private var run: Run?
    /// The merge of the frozen layer, if there is one. It begins when that layer's run is saved.
    private var merge: Merge?
    private var mayHaveGarbage = true
    /// Arenas of merged layers. Unmapping one takes milliseconds, which no reader should spend.
    private var spent: [RowArena] = []
    /// Views that readers still use. Closing one writes to the lock file, which no reader may do.
    private var earlierViews: [HeldView] = []

    /// - Parameters:
    ///   - file: must not have opened a table yet.
    ///   - tables: are created if they are missing.
    ///   - sums: the sums to start from if the file has no record.
    ///   - label: the row for `CheckpointRecord.labelKey`.
    package init(
        _ file: Environment,
        tables: [String],
        sums: RowSums = RowSums(),
        label: (table: String, key: [UInt8])? = nil,
        options: BufferOptions = BufferOptions()
    ) throws(LMDBError) {
        guard let table = try CheckpointTable(in: file, creating: tables) else {
            throw .tableMissing(name: CheckpointRecord.tableName)
        }
        var options = options
        options.pool = ChunkPool(bytesMax: options.memoryBytes)
        let reading = try ReadTransaction(file)
        let stored = try table.record(reading.reader)
        record = stored ?? CheckpointRecord()
        if stored == nil { record.sums = sums }
        record.sums.isSealed = file.isSealed
        let frozen = try table.load(record.pieces, reading.reader, options: options)
        self.file = file
        self.table = table
        let view = try HeldView(sharing: table.tables, of: file)
        buffer = try ChangeBuffer(frozen: frozen, over: view, options: options)
        environment = Environment(over: file, tables: table.tables, overlay: .buffer(buffer))
        durableID = buffer.version.id
        map = try file.mapAddresses()
        labelRow = label.flatMap { label in
            table.tables.first { $0.name == label.table }.map { ($0.table, label.key) }
        }
        if let frozen {
            let walk = LayerWalk(merging: frozen, tables: table.tables)
            merge = Merge(walk: walk, endPiece: record.pieces.upperBound)
        }
    }

    /// Continues in a file that has the same rows as the file of `old`. The environment of `old`
    /// stays readable, but must not be written to.
    package init(_ file: Environment, continuing old: Checkpointer) throws(LMDBError) {
        guard let table = try CheckpointTable(in: file, creating: nil),
            table.tables == old.table.tables
        else { throw .tablesUnopened }
        self.file = file
        self.table = table
        map = try file.mapAddresses()
        buffer = try old.buffer.handOver(to: HeldView(sharing: table.tables, of: file))
        environment = Environment(over: file, tables: table.tables, overlay: .buffer(buffer))
        (durableID, labelRow, record) = (old.durableID, old.labelRow, old.record)
        (run, merge) = (old.run, old.merge)
    }

    /// The sums of the file's tables. What a scan adds is stored with the next step.
    package var sums: RowSums {
        get { record.sums }
        set { record.sums = newValue }
    }

    package var tableNames: [String] { table.tables.compactMap(\.name) }
    /// The memory that is kept for the next layer.
    package var keptBytes: Int { buffer.options.pool.keptBytes }
    package var isSaving: Bool { run != nil }
    package var isMerging: Bool { merge != nil }
    /// Whether `advance` has something to do.
    package var hasWork: Bool { run != nil || merge != nil || mayHaveGarbage }

    /// The share of the frozen layer's rows that are merged.
    package var mergedShare: Double {
        guard let walk = merge?.walk else { return 1 }
        return Double(walk.rowCount) / Double(max(1, walk.owned.size.rowCount))
    }

    /// The keys that the next step will look up in the file; nil unless that step merges.
    package func upcomingKeys(countMax: Int) -> (table: Table, keys: [[UInt8]])? {
        run == nil ? merge?.walk.upcomingKeys(countMax: countMax) : nil
    }

    // MARK: Beginning

    /// Begins to save what has changed since the last run. No other run may be under way.
    package func beginRun() throws(LMDBError) {
        precondition(run == nil, "one run is saved at a time")
        let version = try buffer.endRun()
        run = makeRun(of: version.active, at: version, isWhole: false, isOfFrozen: false)
    }

    /// Freezes the active layer. A run or merge that is under way is given up, and its rows become
    /// part of the new one: so deletes reach the file although earlier rows find no room in it.
    package func beginMerge() throws(LMDBError) {
        let isWhole = run != nil || merge != nil
        let version = try buffer.freeze(tables: table.tables.map(\.table))
        guard let frozen = version.frozen else { preconditionFailure("a layer was frozen") }
        if let dropped = merge { spent.append(dropped.walk.owned.arena) }
        if run != nil { mayHaveGarbage = true }
        run = makeRun(of: frozen, at: version, isWhole: isWhole, isOfFrozen: true)
        merge = Merge(
            walk: LayerWalk(merging: frozen, tables: table.tables),
            endPiece: record.pieces.upperBound
        )
    }

    private func makeRun(
        of owned: OwnedLayer,
        at version: BufferVersion,
        isWhole: Bool,
        isOfFrozen: Bool
    ) -> Run {
        Run(
            walk: LayerWalk(owned, tables: table.tables),
            version: version,
            isWhole: isWhole,
            isOfFrozen: isOfFrozen,
            nextPiece: record.pieces.upperBound
        )
    }

    // MARK: Steps

    /// Takes one step, which is one commit that writes about `bytesMax` bytes. If the disk is
    /// full, nothing has changed, and the step can be repeated.
    package func advance(bytesMax: Int) throws(LMDBError) {
        try outlastingLopsidedFreeList { () throws(LMDBError) in try step(bytesMax: bytesMax) }
    }

    private func step(bytesMax: Int) throws(LMDBError) {
        if let run {
            // Each row may cost a page.
            let isSmall = run.walk.owned.size.rowCount <= bytesMax / file.pageBytes
            if run.isOfFrozen, isSmall, run.walk.owned.size.byteCount <= bytesMax {
                return try mergeWhole(bytesMax: .max)
            }
            return try save(run, bytesMax: bytesMax)
        }
        // Garbage is collected first, so that the merge can use the pages of earlier runs.
        if mayHaveGarbage, try collectGarbage(bytesMax: bytesMax) { return }
        if let merge { try advance(merge, bytesMax: bytesMax, hasRun: true) }
    }

    /// Merges the layer that `beginMerge` has frozen by one commit, and without a run. Deleting
    /// adjacent rows takes next to no room that way.
    /// - Parameter bytesMax: if more pages would change, no row is merged, and steps must do it.
    package func mergeAtOnce(bytesMax: Int = .max) throws(LMDBError) {
        try outlastingLopsidedFreeList { () throws(LMDBError) in
            try mergeWhole(bytesMax: bytesMax)
        }
    }

    /// Retries a commit that fails in LMDB's free-page table, which no `TableWriter` guards. With
    /// large pages, LMDB 0.9.24 can fail to split that table's first leaf if one commit turns a
    /// very long free list into a short one. Small commits cannot cause that, and a few hundred of
    /// them, made between the attempts, use up what would remain of the list.
    private func outlastingLopsidedFreeList(_ body: () throws(LMDBError) -> Void) throws(LMDBError)
    {
        for attempt in 0..<Self.freeListAttemptsMax {
            do { return try body() } catch {
                guard error == .pageFull(.commit) else { throw error }
            }
            for _ in 0..<(1 << attempt) { try storeSums() }
        }
        try body()
    }

    private func mergeWhole(bytesMax: Int) throws(LMDBError) {
        guard let run, run.isOfFrozen, var whole = merge else { return }
        whole.endPiece = record.pieces.upperBound
        // The pages of a run that was given up may be all the room that there is. LMDB uses pages
        // again from the second commit after the one that freed them.
        if mayHaveGarbage, run.nextPiece == whole.endPiece, try collectGarbage(bytesMax: .max) {
            while try collectGarbage(bytesMax: .max) {}
            try storeSums()
        }
        try advance(whole, bytesMax: bytesMax, hasRun: false)
        guard merge == nil else { return }
        self.run = nil
        durableID = run.version.id
    }

    private func save(_ before: Run, bytesMax: Int) throws(LMDBError) {
        var (run, record) = (before, record)
        let stream = run.walk.encode(bytesMax: bytesMax, isWhole: run.isWhole)
        var writing = try beginWriting()
        run.nextPiece = try table.put(stream: stream.rawSpan, from: run.nextPiece, &writing)
        if run.walk.isAtEnd {
            record.pieces = record.pieces.lowerBound..<run.nextPiece
            if let (table, key) = labelRow,
                let row = run.walk.owned.layer.root(of: table)?.find(key.rawSpan)
            {
                (record.labelKey, record.labelValue) = (key, row.value?.copiedBytes() ?? [])
            }
        }
        try commit(writing, with: record)
        guard run.walk.isAtEnd else { return self.run = run }
        self.run = nil
        durableID = run.version.id
        if run.isOfFrozen { merge?.endPiece = run.nextPiece }
    }

    /// - Parameter hasRun: whether runs have the layer's rows. Otherwise nothing would hide a
    ///   mixture of old and new rows, so all are committed or none.
    private func advance(_ before: Merge, bytesMax: Int, hasRun: Bool) throws(LMDBError) {
        var (merge, record) = (before, record)
        var writing = try beginWriting()
        try merge.walk.merge(bytesMax: bytesMax, into: &writing, sums: &record.sums, map: map)
        guard hasRun || merge.walk.isAtEnd else { return writing.abort() }
        if merge.walk.isAtEnd { record.pieces = merge.endPiece..<record.pieces.upperBound }
        try commit(writing, with: record)
        guard merge.walk.isAtEnd else { return self.merge = merge }
        try shareNewestView()
        try buffer.dropFrozen()
        spent.append(merge.walk.owned.arena)
        self.merge = nil
        mayHaveGarbage = true
    }

    /// Deletes some pieces that belong to no complete run.
    /// - Returns: false if there were none.
    private func collectGarbage(bytesMax: Int) throws(LMDBError) -> Bool {
        var writing = try beginWriting()
        // Freeing a page writes 8 bytes, but reads its header.
        let countMax = max(1, min(bytesMax / 256, 4_096))
        let garbage = try table.keys(outside: record.pieces, countMax: countMax, writing.reader)
        mayHaveGarbage = !garbage.isEmpty
        guard mayHaveGarbage else { return false }
        for key in garbage where try !writing.delete(key.rawSpan, in: table.table) {
            throw .corrupted(.delete)
        }
        try commit(writing, with: record)
        return true
    }

    private func commit(
        _ writing: consuming WriteTransaction,
        with record: CheckpointRecord
    ) throws(LMDBError) {
        try table.put(record, &writing)
        let id = writing.id
        do { try writing.commit() } catch {
            if case .diskFull = error { try file.settleFailedCommit(id: id) }
            throw error
        }
        self.record = record
        // Until the end of a merge the previous view serves too, so a failure only keeps old pages.
        if earlierViews.count < Self.earlierViewsMax { try? shareNewestView() }
    }

    private func beginWriting() throws(LMDBError) -> WriteTransaction {
        closeUnusedViews()
        return try WriteTransaction(file)
    }

    /// Lets the readers of `environment` see the file's last commit.
    package func shareNewestView() throws(LMDBError) {
        earlierViews.append(buffer.share(try HeldView(sharing: table.tables, of: file)))
        closeUnusedViews()
    }

    private func closeUnusedViews() {
        for place in earlierViews.indices.reversed()
        where isKnownUniquelyReferenced(&earlierViews[place]) {
            earlierViews.remove(at: place)
        }
    }

    /// Stores the sums, which the first scan of a file has found.
    package func storeSums() throws(LMDBError) { try commit(beginWriting(), with: record) }

    /// Frees the merged layers and the views that no reader holds any more. The layers' chunks are
    /// kept for the next layer until writes pause.
    /// - Parameter now: monotonic milliseconds.
    package func releaseMemory(now: Int64) throws(LMDBError) {
        closeUnusedViews()
        defer { buffer.options.pool.releaseIfUnused(now: now) }
        guard !spent.isEmpty else { return }
        try buffer.releaseEarlierVersions()
        for place in spent.indices.reversed() where isKnownUniquelyReferenced(&spent[place]) {
            spent.remove(at: place)
        }
    }

    // MARK: Ending

    /// Merges all rows; nothing may be written meanwhile.
    /// - Parameter mayGoOn: asked before each step once all rows are durable.
    /// - Returns: false if `mayGoOn` stopped the merge.
    package func mergeAll(bytesPerStep: Int, mayGoOn: () -> Bool = { true }) throws(LMDBError)
        -> Bool
    {
        while run != nil { try advance(bytesMax: bytesPerStep) }
        if merge != nil, buffer.version.id > durableID { try beginRun() }
        while run != nil || merge != nil || !buffer.version.active.size.isEmpty {
            if run == nil, merge == nil { try beginMerge() }
            guard run != nil || mayGoOn() else { return false }
            try advance(bytesMax: bytesPerStep)
        }
        return true
    }

    /// Removes the checkpoints' table after `mergeAll`, leaving a plain file. No step may follow.
    package func removeTable() throws(LMDBError) {
        precondition(run == nil && merge == nil, "the tables have all rows")
        var writing = try beginWriting()
        try writing.remove(table.table)
        try writing.commit()
    }
}
