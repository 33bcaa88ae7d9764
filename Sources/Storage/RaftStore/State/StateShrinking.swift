package import LMDB
internal import Platform

/// Rewrites the state's file without its free pages. LMDB never shortens a file, so only this turns
/// deletes into space. The buffer is not affected, and continues over the new file.
extension StateDirectory {
    /// Whether `continueShrinking` has work.
    package var isShrinking: Bool { mover != nil }

    /// Begins shrinking if free pages make up more than a third of the file, or to add its seals.
    ///
    /// It is urgent if the disk has no room for a snapshot, or half of the map is used. Then over
    /// half of the file must be free, and one step does all the work before a merge takes the room.
    /// - Parameter onlyIfUrgent: whether to begin only if disk or map are that full.
    package func beginShrinkingIfDue(onlyIfUrgent: Bool) throws(StoreError) {
        guard mover == nil, !checkpointer.hasWork else { return }
        let room = try settings.room.bytes(for: .rewrite, in: path)
        let (used, mapBytes) = try withCheckpointer { checkpointer throws(LMDBError) in
            (try checkpointer.file.usedBytes(), try checkpointer.file.information().mapBytes)
        }
        if lacksSeals, !onlyIfUrgent, min(room, mapBytes) >= Self.sealingBytes(ofFile: used) {
            return try beginShrinking(addingSeals: true)
        }
        let isUrgent = min(room, mapBytes / 2) < used
        guard isUrgent || !onlyIfUrgent else { return }
        let unused = try withCheckpointer { checkpointer throws(LMDBError) in
            let reading = try ReadTransaction(checkpointer.file)
            return try reading.reader.freePageCount() * checkpointer.file.pageBytes
        }
        let needed = used - unused
        // A snapshot must still fit beside the new file.
        guard isUrgent || room >= used + needed else { return }
        let kept = isUrgent ? needed : needed / 2 + settings.shrinkingBytesMin
        guard unused >= kept + settings.shrinkingBytesMin else { return }
        // The copy's pages may be only half as full.
        if room < 2 * needed, try !releaseFreePages(), room < needed {
            return settings.room.expect(bytes: needed, for: .rewrite)
        }
        try beginShrinking()
        isShrinkingUrgent = isUrgent
    }

    package func beginShrinking(addingSeals addsSeals: Bool = false) throws(StoreError) {
        try stopShrinking()
        isShrinkingUrgent = false
        do throws(StoreError) {
            mover = try StateMover(checkpointer.file, to: Self.copyPath(path), addsSeals: addsSeals)
        } catch {
            try stopShrinking()
            throw error
        }
    }

    /// Takes one step, between two of the checkpointer's.
    /// - Returns: whether the new file is complete and durable, so that `finishShrinking` is quick.
    package func continueShrinking() throws(StoreError) -> Bool {
        var progress: StateMover.Progress?
        do throws(StoreError) {
            repeat {
                progress = try mover?.advance(bytesMax: settings.shrinkingStepBytes)
            } while isShrinkingUrgent && progress == .underWay
        } catch {
            try stopShrinking()
            throw error
        }
        if progress == .overtaken { try stopShrinking() }
        return progress == .complete
    }

    /// The changes that the new file still lacks. The simulator uses this to inject bugs.
    package var shrinkingJournal: RowJournal? { mover?.journal }

    /// Puts the new file in the old one's place, while nothing writes to the state.
    /// - Returns: the state over the new file, or nil if the copy is incomplete. Once replaced,
    ///   this object stays readable, but must not be written to or closed.
    /// - Throws: a fatal error if the switch of files has begun.
    package func finishShrinking() throws(StoreError) -> StateDirectory? {
        guard try continueShrinking() else { return nil }
        mover = nil
        let copy = Self.copyPath(path)
        do {
            try LockFile(in: path).replace()
            try FileSystem.rename(copy, to: StateFile.path(in: path))
            try FileSystem.syncDirectory(path)
            return try StateDirectory(continuing: self)
        } catch { throw .writeFailed(path: path, reason: "\(error)") }
    }

    /// Deletes what was copied so far.
    package func stopShrinking() throws(StoreError) {
        mover = nil
        do { try FileSystem.remove(Self.copyPath(path)) } catch { throw StoreError(error) }
    }

    /// Gives the blocks of the free pages to the file system; the next write allocates them again.
    /// - Returns: false if a reader still uses them, or the file system cannot take them.
    private func releaseFreePages() throws(StoreError) -> Bool {
        let runs = try withCheckpointer { checkpointer throws(LMDBError) in
            let reading = try ReadTransaction(checkpointer.file)
            guard try checkpointer.file.oldestReader() == reading.id else { return [Range<Int>]() }
            return try reading.reader.freePages()
        }
        let pageBytes = checkpointer.file.pageBytes
        do throws(DiskError) {
            let file = try File(StateFile.path(in: path), .readWrite)
            for run in runs {
                try file.deallocate(at: run.lowerBound * pageBytes, count: run.count * pageBytes)
            }
        } catch {
            guard error.isUnsupported else { throw StoreError(error) }
            return false
        }
        return !runs.isEmpty
    }
}
