public import Bytes

extension Command {
    /// The name of the znode that holds a quota's usage. Creating it walks the whole subtree.
    public static let quotaUsageName: ByteString = "zookeeper_stats"

    /// Whether the command's own size limits the work of applying it. False for a multi: a failing
    /// one keeps the values that it began to remove, so a client can cause that work repeatedly.
    public static func isBounded(_ payload: RawSpan) -> Bool {
        guard let kind = CommandKind(of: payload), kind != .multi else { return false }
        return kind == .createZnode ? touchesOnlyWhatItNames(payload) : kind.isBounded
    }

    /// `CommandKind.isBounded`, unless one of the operations walks a subtree of znodes.
    public static func touchesOnlyWhatItNames(_ payload: RawSpan) -> Bool {
        guard let kind = CommandKind(of: payload), kind.isBounded else { return false }
        guard kind == .createZnode || kind == .multi else { return true }
        var reader = SpanReader(payload)
        do {
            _ = try CommandHeader.decode(&reader)
            if kind == .createZnode { return try !walksSubtree(.create, &reader) }
            for _ in 0..<(try reader.elementCount()) {
                let tag = try MultiTag(&reader)
                if try walksSubtree(tag, &reader) { return false }
            }
            return true
        } catch {
            return false
        }
    }

    @_lifetime(reader: copy reader)
    private static func walksSubtree(
        _ tag: MultiTag,
        _ reader: inout SpanReader
    ) throws(BytesError) -> Bool {
        guard tag == .create else {
            try tag.skipOperation(&reader)
            return tag == .deleteTree
        }
        let create = try CreateView(&reader)
        let name = quotaUsageName.bytes
        return create.path.extracting(last: name.count).hasSameBytes(as: name.rawSpan)
    }
}
