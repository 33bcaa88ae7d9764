import Bytes

/// Stands in for the counter of a parent that an import does not know, from its children's names.
/// It is too low if the newest children were deleted, so it needs the user's consent.
enum SequenceGuess {
    /// For each parent without a counter, the number after those of its children.
    static func counters(for znodes: [ZnodeContent]) -> [ByteString: Int32] {
        let known = Set(znodes.lazy.filter { $0.sequence != nil }.map(\.path))
        var found: [ByteString: Int32] = [:]
        for znode in znodes where !znode.isPlace {
            guard let number = number(in: znode.path), case let parent = znode.path.znodeParent,
                !known.contains(parent)
            else { continue }
            found[parent] = max(found[parent] ?? 0, number + 1)
        }
        return found
    }

    /// ZooKeeper pads a number to ten digits. An ID or a time that fills them has no leading zero.
    /// The end of a longer one may have some by chance, so four are needed after a digit.
    private static func number(in path: ByteString) -> Int32? {
        let digits = Array(path.bytes.suffix(11).reversed().prefix { (48...57).contains($0) })
        guard digits.count >= 10 else { return nil }
        let text = String(decoding: digits.prefix(10).reversed(), as: UTF8.self)
        return text.hasPrefix(digits.count == 10 ? "0" : "0000") ? Int32(text) : nil
    }
}
