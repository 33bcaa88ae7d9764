package import Bytes

/// A service or check that the catalog has, or still has to get.
package protocol LocalEntry {
    var isInSync: Bool { get }
}

/// Entries by their IDs. Knows which ones the catalog lacks, so that finding the next to write does
/// not go through all.
package struct EntryTable<Entry: LocalEntry> {
    package private(set) var all: [ByteString: Entry] = [:]
    private var unsynced: Set<ByteString> = []
    /// IDs by their form in lower case.
    private var spellings: [ByteString: ByteString] = [:]

    package internal(set) subscript(id: ByteString) -> Entry? {
        get { all[id] }
        set {
            if let newValue {
                if all.updateValue(newValue, forKey: id) == nil { spellings[id.lowercased] = id }
            } else if all.removeValue(forKey: id) != nil, spellings[id.lowercased] == id {
                spellings[id.lowercased] = nil
            }
            if newValue?.isInSync == false { unsynced.insert(id) } else { unsynced.remove(id) }
        }
    }

    /// The one with the lowest ID.
    var firstUnsynced: Entry? { unsynced.min().flatMap { all[$0] } }

    /// The ID of another entry, which the catalog takes for the same.
    func namesake(of id: ByteString) -> ByteString? {
        all[id] == nil ? spellings[id.lowercased] : nil
    }

    func sorted(_ ids: some Sequence<ByteString>) -> [Entry] { ids.sorted().compactMap { all[$0] } }
}
