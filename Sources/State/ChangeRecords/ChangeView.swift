internal import Bytes
public import LogCommands

/// One change within its record. Only its name is decoded so far.
public struct ChangeView: ~Escapable {
    /// The key, the znode's path, or the service's name.
    public let name: RawSpan
    public let index: UInt64
    /// The position of this change among the entry's changes, from 0.
    public let ordinal: UInt32
    private let tag: RecordFormat.Tag
    private let scope: RawSpan
    private let body: RawSpan
    /// The entry's record, and the places in it that several changes share.
    private let record: RawSpan
    private let head: EntryHead
    private let node: Range<Int>

    @_lifetime(copy record)
    init(
        _ item: RecordItem,
        ordinal: UInt32,
        node: Range<Int>,
        head: EntryHead,
        in record: RawSpan
    ) throws(BytesError) {
        var reader = SpanReader(record.extracting(item.content))
        let name = try reader.varBytes()
        let scope = try reader.varBytes()
        self.name = name
        self.scope = scope
        body = reader.rest()
        index = head.index
        tag = item.tag
        self.ordinal = ordinal
        self.record = record
        self.head = head
        self.node = node
    }

    public var kind: ChangeKind { tag.kind }
    public var action: ChangeAction { tag.action }

    /// The node of a service's instance; empty for other kinds.
    public var nodeName: RawSpan {
        @_lifetime(copy self)
        get { scope.extracting(first: kind == .service ? scope.byteCount : 0) }
    }

    /// Whether a session held the key before this change.
    public var wasLocked: Bool { kind == .key && scope.byteCount > 0 }

    /// The index of the version of a key or znode before this change; 0 if there was none.
    public func previousIndex() throws(RecordError) -> UInt64 {
        var reader = SpanReader(body)
        do throws(BytesError) { return try reader.varint() } catch { throw .malformed(error) }
    }

    /// The access list of this version of a znode.
    public func accessList() throws(RecordError) -> [ACLEntry] {
        do throws(BytesError) { return try decodedAccessList() } catch { throw .malformed(error) }
    }

    /// A znode's access list, encoded by `ACLCodec`, and its stat. Returns nil if the list is open
    /// or the change is not a znode's.
    public func protection() throws(RecordError) -> (list: [UInt8], stat: Stat)? {
        guard kind == .znode, scope.byteCount > 0 else { return nil }
        do throws(BytesError) {
            var reader = SpanReader(body)
            _ = try reader.varint()
            return (scope.copiedBytes(), try reader.stat())
        } catch {
            throw .malformed(error)
        }
    }

    public func former() throws(RecordError) -> FormerZnode? {
        guard tag.hasFormer else { return nil }
        do throws(BytesError) { return try trailer().znode } catch { throw .malformed(error) }
    }

    /// The entry's date, by the leader's clock.
    public var timeMilliseconds: Int64 { head.timeMilliseconds }

    public func author() throws(RecordError) -> ChangeAuthor {
        var reader = SpanReader(record.extracting(head.author))
        do throws(BytesError) { return try reader.author() } catch { throw .malformed(error) }
    }

    public func decoded() throws(RecordError) -> ChangeEvent {
        let author = try author()
        do throws(BytesError) {
            return ChangeEvent(
                index: index,
                ordinal: ordinal,
                timeMilliseconds: head.timeMilliseconds,
                author: author,
                action: action,
                subject: try subject()
            )
        } catch {
            throw .malformed(error)
        }
    }

    private func subject() throws(BytesError) -> ChangeEvent.Subject {
        switch kind {
        case .key: .key(try key())
        case .znode: .znode(try znode())
        case .service: .service(try service())
        }
    }

    private func decodedAccessList() throws(BytesError) -> [ACLEntry] {
        if kind != .znode || scope.byteCount == 0 { return [.open] }
        return try ACLCodec.decodeAll(scope)
    }

    private func key() throws(BytesError) -> KeyChange {
        var reader = SpanReader(body)
        var change = KeyChange(key: ByteString(copying: name), previousIndex: try reader.varint())
        if action == .set {
            let createIndex = try reader.varint()
            let lockIndex = try reader.varint()
            let flags = try reader.varint()
            let session = try reader.text()
            change.version = KeyChange.Version(
                value: try reader.text().bytes,
                flags: flags,
                lockIndex: lockIndex,
                createIndex: createIndex,
                session: session
            )
        }
        change.previous = try reader.previous()
        return change
    }

    private func znode() throws(BytesError) -> ZnodeVersion {
        let trailer = tag.hasFormer ? try trailer() : nil
        var reader = SpanReader(body.extracting(first: trailer?.start ?? body.byteCount))
        let previousIndex = try reader.varint()
        let stat = try reader.stat()
        let data = try reader.nullable()
        return ZnodeVersion(
            path: ByteString(copying: name),
            data: data,
            stat: stat,
            accessList: try decodedAccessList(),
            previousIndex: previousIndex,
            previous: try reader.previous(),
            former: trailer?.znode
        )
    }

    private func trailer() throws(BytesError) -> (znode: FormerZnode, start: Int) {
        let fixedBytes = MemoryLayout<Int64>.size + RecordFormat.lengthBytes
        var reader = SpanReader(body.extracting(last: fixedBytes))
        let owner: Int64 = try reader.integer()
        let length = Int(try reader.integer(as: UInt32.self))
        let end = body.byteCount - fixedBytes
        guard length <= end else { throw .badLength(offset: end, length: length, bound: end) }
        let start = end - length
        let list = length == 0 ? [.open] : try ACLCodec.decodeAll(body.extracting(start..<end))
        return (FormerZnode(accessList: list, owner: owner), start)
    }

    private func service() throws(BytesError) -> ServiceChange {
        var reader = SpanReader(body)
        var change = ServiceChange(
            name: ByteString(copying: name),
            node: ByteString(copying: scope),
            id: try reader.text()
        )
        if action == .delete { return change }
        let ownerName = try reader.text()
        let service = try reader.row(of: ServiceDefinition.self)
        var shared = SpanReader(record.extracting(node))
        let owner = try shared.row(of: NodeDefinition.self)
        change.instance = ServiceChange.Instance(
            node: NodeRecord(
                definition: owner.definition,
                createIndex: owner.createIndex,
                modifyIndex: owner.modifyIndex
            ),
            service: ServiceRecord(
                node: ownerName,
                definition: service.definition,
                createIndex: service.createIndex,
                modifyIndex: service.modifyIndex
            ),
            nodeChecks: try shared.checks(),
            serviceChecks: try reader.checks()
        )
        return change
    }
}
