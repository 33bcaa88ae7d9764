internal import Bytes

/// The part of a `WriteTransaction` that writes to a buffer. It holds the buffer's write lock.
///
/// The frozen layer cannot be dropped meanwhile, and hides every row that a merge changes. So the
/// transaction may read any view of the file that was opened since `before`.
@safe
final class BufferedWrite {
    private let buffer: ChangeBuffer
    private let before: BufferVersion
    private let frozen: Layer
    private var draft: LayerDraft
    private var savepoint: LayerDraft.Savepoint?
    /// The view of the file below the layers.
    private let file: HeldView
    /// LMDB's handle of `file`.
    let fileHandle: OpaquePointer

    init(
        to buffer: ChangeBuffer,
        after before: BufferVersion,
        draft: LayerDraft,
        file: HeldView
    ) {
        self.buffer = buffer
        self.before = before
        self.draft = draft
        frozen = before.layers.frozen
        unsafe fileHandle = file.transaction.handle
        self.file = file
    }

    var id: UInt64 { before.id + 1 }
    var layers: Layers { Layers(active: draft.layer, frozen: frozen) }

    func commit() {
        verifyOverflow()
        buffer.commit(draft, after: before)
    }

    func verifyOverflow() { draft.owned.arena.verifyIfGrown() }

    func verifyOverflowAfterError() { draft.owned.arena.verify() }

    /// Releases the write lock. Call this once, after `commit` or instead of it.
    func end() { buffer.end() }

    func put(_ key: RawSpan, _ value: RawSpan, in table: Table) throws(LMDBError) {
        try Self.check(key)
        try draft.put(key, value, in: table)
    }

    /// Leaves a deletion mark only if there is an older row to hide. Locks and queues constantly
    /// create and delete rows, and listing their parent's children would walk over every mark.
    /// - Returns: whether the row existed.
    func delete(_ key: RawSpan, in table: Table, isKnownToExist: Bool) throws(LMDBError) -> Bool {
        guard key.byteCount > 0 else { throw .badKeySize(bytes: 0) }
        let own = draft.layer.find(key, hash: KeyIndex.hash(key, in: table), in: table)
        if own?.isDeleted == true { return false }
        let needsMark = own?.isSaved(before: draft.owned.run) ?? isKnownToExist
        if try needsMark ? true : isBelow(key, in: table) {
            try draft.put(key, nil, in: table)
            return true
        }
        guard let own else { return false }
        try draft.forget(own, key: key, in: table)
        return true
    }

    func removeAll(in table: Table) throws(LMDBError) { try draft.empty(table) }

    func beginSavepoint() { savepoint = draft.beginSavepoint() }

    func releaseSavepoint() { if let savepoint = savepoint.take() { draft.release(savepoint) } }

    func rollBackToSavepoint() {
        if let savepoint = savepoint.take() { draft.rollBack(to: savepoint) }
    }

    private func isBelow(_ key: RawSpan, in table: Table) throws(LMDBError) -> Bool {
        guard !draft.layer.emptied.contains(table) else { return false }
        let (layers, isSealed) = (Layers(frozen: frozen), file.transaction.environment.isSealed)
        let below = unsafe Reader(fileHandle, layers: layers, isSealed: isSealed, of: self)
        return try below.get(key, in: table) != nil
    }

    /// Refuses a key that LMDB would refuse, because that key would later make the merge fail.
    private static func check(_ key: RawSpan) throws(LMDBError) {
        guard (1...KeyBuffer.capacity).contains(key.byteCount) else {
            throw .badKeySize(bytes: key.byteCount)
        }
    }
}
