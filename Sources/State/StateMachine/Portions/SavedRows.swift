internal import Bytes
internal import LMDB

/// Copies of catalog rows of one kind, in key order.
struct SavedRows<Record: CatalogRow> {
    /// Each row's key, followed by its value.
    private let list: SpillList

    init(beside environment: Environment) { list = SpillList(beside: environment) }

    private var count: Int { list.count / 2 }

    /// Copies the rows with a prefix. They must follow all rows that were saved before.
    func save(under prefix: borrowing CatalogKey, in view: borrowing StateView) throws(StateError) {
        try view.scan(prefix.span, in: view.tables.catalog) { key, value throws(StateError) in
            try list.add(key.copiedBytes())
            try list.add(value.copiedBytes())
            return true
        }
    }

    func record(at key: borrowing CatalogKey) throws(StateError) -> Record? {
        let key = key.span.copiedBytes()
        let position = firstPosition(atOrAfter: key)
        return position < count && list[2 * position] == key ? try record(at: position) : nil
    }

    func forEach(
        under prefix: borrowing CatalogKey,
        _ body: (Record) throws(StateError) -> Void
    ) throws(StateError) {
        let prefix = prefix.span.copiedBytes()
        for position in firstPosition(atOrAfter: prefix)..<count {
            guard list[2 * position].starts(with: prefix) else { return }
            try body(try record(at: position))
        }
    }

    private func record(at position: Int) throws(StateError) -> Record {
        let value = list[2 * position + 1]
        return try StateView.decoded(value.rawSpan)
    }

    private func firstPosition(atOrAfter key: [UInt8]) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            let other = list[2 * middle]
            if other.rawSpan.precedes(key.rawSpan) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
