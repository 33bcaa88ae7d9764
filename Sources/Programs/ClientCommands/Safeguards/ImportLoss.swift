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
        guard entries.count > 1 else {
            return Loss.report(summary, "to undo this", command: "undo \(first)")
        }
        // A rewind would also take back what other clients have written meanwhile.
        Terminal.printError(
            "\(summary); to undo this, run: echo \(newestFirst) | xargs -n1 roost undo --yes"
                + ClientOptions.givenArguments
        )
    }

    /// The entries as words for bash and zsh, with consecutive ones as a range.
    private var newestFirst: String {
        let highs = entries.filter { !entries.contains($0 + 1) }.sorted(by: >)
        let lows = entries.filter { !entries.contains($0 - 1) }.sorted(by: >)
        return zip(highs, lows).map { $0 == $1 ? "\($0)" : "{\($0)..\($1)}" }.joined(separator: " ")
    }
}
