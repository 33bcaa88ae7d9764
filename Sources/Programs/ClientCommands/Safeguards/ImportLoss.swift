import RoostClient

/// The keys that an import overwrites. Its user has named none of them, and an empty variable in
/// the prefix makes them another folder's.
final class ImportLoss {
    private let client: ConsulClient
    private let folder: String
    /// An index that no key of the folder had exceeded before the import.
    private let start: UInt64
    private var count = 0
    /// The entries by which the import changed or created a key.
    private var entries: Set<UInt64> = []

    /// - Returns: nil if the folder cannot be read. The import itself reports the reason.
    init?(in folder: String, at client: ConsulClient) async {
        let list = APIRequest.listKeys(prefix: folder, separator: "/")
        guard let response = try? await client.quiet.send(list) else { return nil }
        (self.client, self.folder) = (client, folder)
        start = response.index
    }

    /// Takes a key as it is after its write. One that had the same value has kept its index.
    func add(_ key: KeyRecord) {
        guard key.modifyIndex > start else { return }
        if key.createIndex <= start { count += 1 }
        entries.insert(key.modifyIndex)
    }

    func report() async {
        guard count > 0, let first = entries.min() else { return }
        let summary = "overwrote \(count) existing key\(count == 1 ? "" : "s")"
        let loss = Loss(subject: .prefix(folder), start: first - 1, client: client)
        guard await loss.entries(onlyDeletions: false) != nil else {
            return Terminal.printError("\(summary); no history can be read, so there is no undo")
        }
        Loss.report(summary, undoing: entries)
    }
}

extension Loss {
    /// Prints the command that undoes these changes, of which there is at least one.
    static func report(_ summary: String, undoing entries: Set<UInt64>) {
        let highs = entries.filter { !entries.contains($0 + 1) }.sorted()
        let lows = entries.filter { !entries.contains($0 - 1) }.sorted()
        let words = zip(lows, highs).map { ($0...$1).text } + (entries.count > 1 ? ["--yes"] : [])
        // A rewind would also take back what other clients have written meanwhile.
        report(summary, "to undo this", command: "undo \(words.joined(separator: " "))")
    }
}

extension ConsulClient {
    /// Whether the server keeps a history, from which an undo takes old values.
    func keepsHistory(of subject: Subject) async -> Bool {
        do {
            try await HistoryClient(client: self, subject: subject).scan(pageItems: 1) { _ in false
            }
            return true
        } catch {
            // The history is then there, for a token with more rights.
            return (error as? CommandFailure)?.status == 403
        }
    }
}
