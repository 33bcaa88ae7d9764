internal import Bytes
internal import Commands
internal import LMDB

extension StateView {
    /// Compares the indexes with what the rows call for. Below level 3 there must be none.
    func catalogIndexFlaws() throws(StateError) -> [StateFlaw] {
        var expected = try expectedIndexRecords()
        var flaws: [StateFlaw] = []
        func report(_ key: ByteString, _ text: String) {
            let names = ByteString(key.bytes.map { $0 == 0 ? UInt8(ascii: " ") : $0 })
            flaws.append(StateFlaw("catalog", "index record '\(names)' \(text)"))
        }
        for tag in CatalogKey.indexTags {
            let prefix = CatalogKey(tag)
            try scan(prefix.span, in: tables.catalog) { found, value throws(StateError) in
                let key = ByteString(copying: found)
                if let wanted = expected.removeValue(forKey: key) {
                    if !value.hasSameBytes(as: wanted.rawSpan) { report(key, "has a wrong value") }
                } else {
                    report(key, "belongs to no row")
                }
                return true
            }
        }
        for key in expected.keys.sorted() { report(key, "is missing") }
        return flaws
    }

    private func expectedIndexRecords() throws(StateError) -> [ByteString: [UInt8]] {
        guard try summary.level >= .three else { return [:] }
        var records: [ByteString: [UInt8]] = [ByteString([CatalogKey.total]): []]
        var tallies: [ByteString: Tally] = [:]
        func add(_ entries: [IndexEntry]) {
            for entry in entries {
                if let text = entry.text {
                    tallies[entry.key, default: Tally(count: 0, text: text)].count += 1
                } else {
                    records[entry.key] = []
                }
            }
        }
        for node in try nodes() { add(node.indexEntries) }
        for service in try allServices() { add(service.indexEntries) }
        for check in try allChecks() { add(check.indexEntries) }
        for (key, tally) in tallies {
            var writer = ByteWriter()
            tally.encode(into: &writer)
            records[key] = writer.bytes
        }
        return records
    }
}
