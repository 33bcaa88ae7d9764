internal import Bytes

/// The records in the log's table (identity, manifests, bootstrap record), framed and in key order.
package struct StateRecords: Hashable, Sendable {
    struct Record: Hashable {
        var key: [UInt8]
        var value: [UInt8]

        /// The value without its frame.
        var body: [UInt8] { Array(value.dropFirst(StateRecord.headerBytes)) }
    }

    private(set) var all: [Record] = []

    package init() {}

    subscript(key: [UInt8]) -> Record? { all.first { $0.key == key } }

    /// Adds or replaces a record; nil removes it.
    mutating func set(_ key: [UInt8], _ value: [UInt8]?) {
        let place = all.firstIndex { !$0.key.lexicographicallyPrecedes(key) } ?? all.count
        let isThere = place < all.count && all[place].key == key
        switch (value, isThere) {
        case (let value?, true): all[place].value = value
        case (let value?, false): all.insert(Record(key: key, value: value), at: place)
        case (nil, true): all.remove(at: place)
        case (nil, false): break
        }
    }

    /// Adds or replaces a record, and frames it.
    mutating func seal(_ body: [UInt8], under key: [UInt8]) throws(StoreError) {
        set(key, try StateRecord.seal(body, under: key))
    }

    /// The records whose keys begin with `tag`.
    func tagged(_ tag: UInt8) -> [Record] { all.filter { $0.key[0] == tag } }

    /// The random number that tells this log's frames from other bytes; see `SegmentFile`.
    var salt: UInt64 {
        guard let body = self[StoreKey.salt]?.body, body.count == 8 else { return 0 }
        return body.rawSpan[word: 0]
    }
}
