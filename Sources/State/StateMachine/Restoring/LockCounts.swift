internal import Bytes
internal import LMDB

/// The LockIndex of a later state's keys. Holders fence by it, so a restore does not lower it.
struct LockCounts {
    /// For each key that was ever locked: its LockIndex as UInt64, then its stored key.
    fileprivate let keys: SpillList

    /// A malformed row is skipped, since an error would stop every member.
    init(of later: borrowing StateView, beside environment: Environment) throws(StateError) {
        let keys = SpillList(beside: environment)
        try later.scan(RawSpan(), in: later.tables.keys) { key, row throws(StateError) in
            guard let count = (try? KeyRow(decoding: row))?.lockIndex, count > 0 else {
                return true
            }
            var writer = ByteWriter(reserving: 8 + key.byteCount)
            writer.integer(count)
            writer.append(key)
            try keys.add(writer.bytes)
            return true
        }
        self.keys = keys
    }
}

extension ApplyTransaction {
    /// A malformed row is skipped, since an error would stop every member.
    mutating func raise(_ counts: LockCounts) throws(StateError) {
        for element in counts.keys {
            let (count, key) = (element.rawSpan[word: 0], Array(element.dropFirst(8)))
            guard let stored = try row(key.rawSpan, in: tables.keys)?.copiedBytes(),
                var row = try? KeyRow(decoding: stored.rawSpan), row.lockIndex < count
            else { continue }
            row.lockIndex = count
            var writer = ByteWriter(reserving: stored.count + 16)
            let holder = Array(stored[row.session])
            row.encodeFields(holder: holder.rawSpan, Array(stored[row.optional]), into: &writer)
            if case .inline(let start, _) = row.blob { writer.append(Array(stored[start...])) }
            try put(key.rawSpan, writer.bytes.rawSpan, in: tables.keys)
        }
    }
}
