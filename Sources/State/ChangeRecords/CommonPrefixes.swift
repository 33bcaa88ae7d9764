internal import Bytes

/// What remains of an entry that is not kept: for each kind, the common prefix of the names that
/// changed. So the delete of one large tree does not end unrelated streams.
struct CommonPrefixes {
    /// The common prefix for each kind. A kind is absent if nothing of that kind changed.
    private var prefixes: [ChangeKind: [UInt8]] = [:]

    /// - Parameter start: the offset of a record's first item.
    init(ofItems bytes: [UInt8], from start: Int) throws(BytesError) {
        var reader = SpanReader(bytes.rawSpan)
        _ = try reader.bytes(start)
        while !reader.isAtEnd {
            let item = try RecordItem(from: &reader)
            if item.tag != .node { try add(item, in: reader.span) }
        }
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        for kind in ChangeKind.allCases { prefixes[kind] = try reader.nullable() }
    }

    subscript(kind: ChangeKind) -> [UInt8]? { prefixes[kind] }

    private mutating func add(_ item: RecordItem, in items: RawSpan) throws(BytesError) {
        let content = items.extracting(item.content)
        var change = SpanReader(content)
        let name = try change.varBytes()
        add(item.tag.kind, name: name)
    }

    mutating func add(_ kind: ChangeKind, name: RawSpan) {
        guard let known = prefixes[kind] else { return prefixes[kind] = name.copiedBytes() }
        var count = 0
        while count < min(known.count, name.byteCount), known[count] == name[byte: count] {
            count += 1
        }
        if count < known.count { prefixes[kind] = Array(known[..<count]) }
    }

    func encode(into writer: inout ByteWriter) {
        for kind in ChangeKind.allCases {
            writer.nullableLength(prefixes[kind]?.count)
            writer.append(prefixes[kind] ?? [])
        }
    }
}
