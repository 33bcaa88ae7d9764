public import Bytes
import Invariants
public import LogCommands

/// Appends the records of a batch to one buffer, with no allocation for each change.
///
/// An entry is `beginEntry`, its changes, and `endEntry`. A change of a key or a znode may be
/// followed by `beginPrevious`.
public struct RecordWriter {
    private var writer: ByteWriter
    private let limits: RecordLimits
    private var entry: OpenEntry?
    /// Where the last item's content begins.
    private var itemStart = 0
    private static let spareBytesMax = 256 << 10

    fileprivate struct OpenEntry {
        var start: Int
        var itemsStart: Int
        var changeBytesMax: Int
        var previousBytes = 0
        var deletedKeyCount: UInt64 = 0
        /// The common prefixes of the changed names, once the entry is too large to be kept.
        var lost: CommonPrefixes?
        /// Whether older versions must not read its items; see `RecordFormat`.
        var isGuarded = false
    }

    /// What `rollBack` restores.
    public struct Savepoint {
        fileprivate var byteCount: Int
        fileprivate var entry: OpenEntry?
    }

    public init(limits: RecordLimits = .standard, reserving capacity: Int = 0) {
        self.limits = limits
        writer = ByteWriter(reserving: capacity + RecordFormat.statBytesMax)
    }

    /// The records of the entries that have ended.
    public var records: [UInt8] {
        precondition(entry == nil, "an entry is open")
        // Changes that were dropped or rolled back leave memory behind, which holders of the
        // records would keep without counting it.
        let bytes = writer.bytes
        return bytes.capacity > 4 * bytes.count + Self.spareBytesMax
            ? bytes.rawSpan.copiedBytes() : bytes
    }

    // MARK: - Entries

    public var isInEntry: Bool { entry != nil }
    /// Whether the open entry is within `RecordLimits` so far.
    public var keepsEntry: Bool { entry?.lost == nil }

    /// - Parameters:
    ///   - identities: an `IdentityList` without secrets, or empty.
    ///   - payloadBytes: the entry's length.
    public mutating func beginEntry(
        index: UInt64,
        header: CommandHeader,
        identities: [UInt8] = [],
        payloadBytes: Int = 0
    ) {
        precondition(entry == nil, "entry \(index) within another")
        let start = writer.count
        var author = start
        writer.fields(bytesMax: RecordFormat.headBytesMax + identities.count) { output in
            _ = output.beginSection()
            output.integer(RecordFormat.version)
            output.integer(UInt8(1))
            output.varint(index)
            output.signedVarint(header.timeMilliseconds)
            author += output.beginSection()
            output.author(header, identities: identities)
        }
        writer.endSection(from: author)
        entry = OpenEntry(
            start: start,
            itemsStart: writer.count,
            changeBytesMax: limits.changeBytesMax + payloadBytes
        )
    }

    /// Marks the open entry as not kept, and as having possibly changed anything of these kinds.
    public mutating func loseAll(of kinds: [ChangeKind]) {
        guard let open = entry else { return }
        var lost = open.lost ?? names(from: open.itemsStart)
        for kind in kinds { lost.add(kind, name: RawSpan()) }
        entry?.lost = lost
    }

    /// Completes the open entry's record. Does nothing if no entry is open.
    public mutating func endEntry() {
        guard let open = entry else { return }
        entry = nil
        if let lost = open.lost {
            writer.bytes.removeSubrange(open.itemsStart...)
            writer.bytes[open.start + RecordFormat.keptOffset] = 0
            lost.encode(into: &writer)
            if open.deletedKeyCount > 0 {
                writer.bytes[open.start + RecordFormat.keptOffset] = RecordFormat.onlyCounted
                writer.varint(open.deletedKeyCount)
            }
        } else if open.isGuarded {
            var prefixes = ByteWriter()
            names(from: open.itemsStart).encode(into: &prefixes)
            writer.bytes.insert(contentsOf: prefixes.bytes, at: open.itemsStart)
            writer.bytes[open.start + RecordFormat.keptOffset] = 0
        }
        writer.endSection(from: open.start + RecordFormat.lengthBytes)
    }

    public var savepoint: Savepoint { Savepoint(byteCount: writer.count, entry: entry) }

    /// - Parameter savepoint: taken since the last entry ended.
    public mutating func rollBack(to savepoint: Savepoint) {
        writer.bytes.removeSubrange(savepoint.byteCount...)
        entry = savepoint.entry
    }

    // MARK: - Keys and znodes

    public mutating func setKey(
        _ key: RawSpan,
        value: RawSpan,
        flags: UInt64,
        session: RawSpan,
        lockIndex: UInt64,
        createIndex: UInt64,
        previousIndex: UInt64,
        wasLocked: Bool = false
    ) {
        guard beginChange(.keySet, key: key, wasLocked: wasLocked) else { return }
        writer.fields(bytesMax: session.byteCount + 5 * ByteWriter.varintBytesMax) { output in
            output.varint(previousIndex)
            output.varint(createIndex)
            output.varint(lockIndex)
            output.varint(flags)
            output.varBytes(session)
        }
        writer.varBytes(value)
        endItem()
    }

    public mutating func deleteKey(_ key: RawSpan, previousIndex: UInt64, wasLocked: Bool = false) {
        guard beginChange(.keyDelete, key: key, wasLocked: wasLocked) else { return }
        writer.varint(previousIndex)
        endItem()
    }

    /// Counts a deleted key. The count is recorded if the entry is not kept; versions before level
    /// 9 cannot read it.
    public mutating func countDeletedKey() { entry?.deletedKeyCount += 1 }

    /// - Parameter accessList: encoded by `ACLCodec`; empty if it is open.
    public mutating func changeZnode(
        _ action: ChangeAction,
        path: RawSpan,
        data: RawSpan?,
        stat: Stat,
        accessList: RawSpan,
        previousIndex: UInt64
    ) {
        let tag: RecordFormat.Tag =
            switch action {
            case .create: .znodeCreate
            case .set: .znodeSet
            case .acl: .znodeACL
            case .delete: .znodeDelete
            }
        if action == .acl, data == nil, stat.dataLength > 0 { entry?.isGuarded = true }
        let size =
            RecordFormat.statBytesMax + 2 * ByteWriter.varintBytesMax + (data?.byteCount ?? 0)
        let isKept = beginChange(tag, name: path, scope: accessList, bytesMax: size) { output in
            output.varint(previousIndex)
            output.stat(stat)
            output.nullableBytes(data)
        }
        if isKept { endItem() }
    }

    /// Adds the previous value to the last change, if there is room.
    /// - Parameter byteCount: nil for a znode's null.
    /// - Returns: whether `appendPrevious` must follow, with that many bytes in all.
    public mutating func beginPrevious(flags: UInt64, byteCount: Int?) -> Bool {
        guard let open = entry, open.lost == nil, open.previousBytes < limits.previousBytesMax,
            writer.count < limits.batchBytesMax / 2
        else { return false }
        let start = writer.count
        writer.varint(flags)
        writer.nullableLength(byteCount)
        let end = writer.count + (byteCount ?? 0)
        writer.patch(UInt32(end - itemStart), at: itemStart - RecordFormat.lengthBytes)
        entry?.previousBytes += end - start
        return true
    }

    public mutating func appendPrevious(_ piece: RawSpan) { writer.append(piece) }

    /// Appends the znode's former access list and owner to the last change, a set or a setACL.
    /// - Parameter accessList: encoded by `ACLCodec`; empty if it is open.
    public mutating func addFormer(accessList: RawSpan, owner: Int64) {
        guard entry?.lost == nil else { return }
        let place = itemStart - RecordFormat.lengthBytes - 1
        let last = RecordFormat.Tag(rawValue: writer.bytes[place])
        invariant(last == .znodeSet || last == .znodeACL, "the znode was there before")
        let tag: RecordFormat.Tag = last == .znodeSet ? .znodeSetWithFormer : .znodeACLWithFormer
        writer.bytes[place] = tag.rawValue
        writer.append(accessList)
        writer.integer(owner)
        writer.integer(UInt32(accessList.byteCount))
        endItem()
    }

    // MARK: - Services

    /// Writes the node to which the following `setInstance` calls refer.
    public mutating func setNode(_ node: NodeRecord, checks: [CheckRecord]) {
        guard entry?.lost == nil else { return }
        beginItem(.node, bytesMax: 0) { _ in }
        writer.row(node.definition, createIndex: node.createIndex, modifyIndex: node.modifyIndex)
        writer.checks(checks)
        endItem()
    }

    public mutating func setInstance(
        _ service: ServiceRecord,
        node: ByteString,
        checks: [CheckRecord]
    ) {
        let definition = service.definition
        guard
            beginChange(.serviceSet, name: definition.name.bytes.rawSpan, scope: node.bytes.rawSpan)
        else { return }
        writer.varBytes(definition.id.bytes)
        writer.varBytes(service.node.bytes)
        writer.row(definition, createIndex: service.createIndex, modifyIndex: service.modifyIndex)
        writer.checks(checks)
        endItem()
    }

    public mutating func deleteInstance(name: ByteString, node: ByteString, id: ByteString) {
        guard beginChange(.serviceDelete, name: name.bytes.rawSpan, scope: node.bytes.rawSpan)
        else { return }
        writer.varBytes(id.bytes)
        endItem()
    }

    // MARK: - Items

    private mutating func beginChange(_ tag: RecordFormat.Tag, key: RawSpan, wasLocked: Bool)
        -> Bool
    {
        guard wasLocked else { return beginChange(tag, name: key, scope: RawSpan()) }
        let mark: [UInt8] = [1]
        return beginChange(tag, name: key, scope: mark.rawSpan)
    }

    /// - Parameter fields: writes at most `bytesMax` bytes after the scope.
    /// - Returns: false if the entry is not kept.
    @inline(__always)
    private mutating func beginChange(
        _ tag: RecordFormat.Tag,
        name: RawSpan,
        scope: RawSpan,
        bytesMax: Int = 0,
        fields: (inout FieldWriter) -> Void = { _ in }
    ) -> Bool {
        guard entry?.lost == nil else {
            entry?.lost?.add(tag.kind, name: name)
            return false
        }
        let nameBytes = name.byteCount + scope.byteCount + 2 * ByteWriter.varintBytesMax
        beginItem(tag, bytesMax: nameBytes + bytesMax) { output in
            output.varBytes(name)
            output.varBytes(scope)
            fields(&output)
        }
        return true
    }

    /// - Parameter firstFields: writes at most `bytesMax` bytes of the item's content.
    @inline(__always)
    private mutating func beginItem(
        _ tag: RecordFormat.Tag,
        bytesMax: Int,
        firstFields: (inout FieldWriter) -> Void
    ) {
        let headBytes = 1 + RecordFormat.lengthBytes
        itemStart = writer.count + headBytes
        writer.fields(bytesMax: headBytes + bytesMax) { output in
            output.integer(tag.rawValue)
            _ = output.beginSection()
            firstFields(&output)
        }
    }

    private mutating func endItem() {
        guard let open = entry else { preconditionFailure("a change outside of an entry") }
        writer.endSection(from: itemStart)
        // Previous values differ between nodes, so they must not decide whether an entry is kept.
        let changeBytes = writer.count - open.itemsStart - open.previousBytes
        if changeBytes > open.changeBytesMax || writer.count > limits.batchBytesMax {
            let lost = names(from: open.itemsStart)
            entry?.lost = lost
        }
    }

    private func names(from start: Int) -> CommonPrefixes {
        do throws(BytesError) {
            return try CommonPrefixes(ofItems: writer.bytes, from: start)
        } catch {
            preconditionFailure("items that were just written: \(error)")
        }
    }
}
