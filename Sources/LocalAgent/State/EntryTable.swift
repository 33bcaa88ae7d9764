import Bytes

/// A service or check that the catalog has, or still has to get.
protocol LocalEntry {
    var isInSync: Bool { get }
}

/// Entries by their IDs. Knows which ones the catalog lacks, so that finding the next to write does
/// not go through all.
struct EntryTable<Entry: LocalEntry> {
    private(set) var all: [ByteString: Entry] = [:]
    private var unsynced: Set<ByteString> = []

    subscript(id: ByteString) -> Entry? {
        get { all[id] }
        set {
            all[id] = newValue
            if newValue?.isInSync == false { unsynced.insert(id) } else { unsynced.remove(id) }
        }
    }

    /// The one with the lowest ID.
    var firstUnsynced: Entry? { unsynced.min().flatMap { all[$0] } }

    func sorted(_ ids: some Sequence<ByteString>) -> [Entry] { ids.sorted().compactMap { all[$0] } }
}
