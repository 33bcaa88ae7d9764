import ArgumentParser
import Bytes
package import ConsulProtocol
import Foundation
import RoostClient

struct KeyImport: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Set the keys of an export, as consul kv import does.",
        discussion: """
            DATA is @FILE, - for stdin, or the JSON itself, in UTF-8 or UTF-16. All of it, and \
            the right to write each key, is checked before the first key is set. Existing keys \
            are overwritten, and others stay. Keys are set in batches: if the server fails midway, \
            repeat the import. Values are in base64. The command says how many keys it has \
            overwritten, and how to undo that. If the server keeps no history, overwriting needs \
            --yes, or your answer at a terminal. So does data that causes a warning, such as the \
            name a//b, which clients cannot read, or an entry without its "value".

            Exit code 5: invalid or cut off; 6: not an export. Nothing is imported then.

            EXAMPLES
              roost kv import @keys.json
              roost kv import @keys.json --dry-run
              roost kv import '[{"key": "app/mode", "value": "ZmFzdA=="}]'
              gunzip <app.json.gz | roost kv import --prefix staging -
            """
    )

    @Argument(help: "@FILE, - for stdin, or JSON.") var data: String
    @Option(help: "Put this and a slash before each key.") var prefix: String?
    @Flag(help: "Only check the data and the rights.") var dryRun = false
    @Flag(name: [.short, .long], help: "Import despite warnings, and overwrite keys for good.")
    var yes = false
    @OptionGroup var options: ClientOptions

    func run(with client: ConsulClient) async throws {
        if let prefix {
            let folder = try KeyName(prefix.hasSuffix("/") ? prefix : prefix + "/").exact
            guard !folder.isEmpty else {
                throw CommandFailure.usage(
                    "--prefix is empty; leave it out, or check it for an empty variable"
                )
            }
        }
        let job = try ImportJob(ImportSource(data), prefix: prefix ?? "", cleansNames: false)
        let (count, hasWarned) = try await job.examine(for: client)
        try await job.requireRights(at: client)
        if !dryRun, !yes, hasWarned { try Consent.require("Import despite these warnings?") }
        if !dryRun, !yes { try await job.requireUndoOrConsent(at: client.quiet) }
        if !dryRun { try await job.write(count: count, to: client) }
        if options.json { return try Terminal.json([dryRun ? "Checked" : "Imported": count]) }
        Terminal.line("\(dryRun ? "checked" : "imported") \(count) key\(count == 1 ? "" : "s")")
    }
}

/// Checks the keys of an export, and sets them.
package struct ImportJob {
    package let source: ImportSource
    /// The folder to import into. It is empty or ends in a slash.
    private let folder: String
    /// Whether names with `//`, `.` or `..` are cleaned, as `consul kv import` does.
    private let cleansNames: Bool

    package init(_ source: ImportSource, prefix: String, cleansNames: Bool) throws(CommandFailure) {
        self.source = source
        self.cleansNames = cleansNames
        folder = try KeyName(prefix + "/").clean
    }

    /// The entry under the name that it is stored with.
    package func placed(_ entry: ExportedKey) throws(CommandFailure) -> ExportedKey {
        guard cleansNames || !folder.isEmpty else { return entry }
        let name = KeyName(String(decoding: entry.key.bytes, as: UTF8.self))
        var moved = entry
        moved.key = ByteString(
            Array(folder.utf8) + (cleansNames ? try name.clean : name.written).utf8
        )
        return moved
    }

    private func isRenamed(_ given: ExportedKey, as entry: ExportedKey) -> Bool {
        entry.key.bytes.count != folder.utf8.count + given.key.bytes.count
    }

    private func warning(about given: ExportedKey, storedAs entry: ExportedKey) -> String? {
        if isRenamed(given, as: entry) { return "'\(given.key)' is imported as '\(entry.key)'" }
        if ConsulClient.hasExactPath(key: entry.key.text) { return nil }
        return "clients cannot read '\(entry.key)' by this name"
    }

    /// Checks the whole export against the server's limits, and returns the number of keys.
    package func check(for client: ConsulClient) async throws -> Int {
        try await examine(for: client).count
    }

    fileprivate func examine(for client: ConsulClient) async throws -> (count: Int, hasWarned: Bool)
    {
        var (count, hasOddName) = (0, false)
        var longest = (key: "", bytes: 0)
        // This is the largest entry that needs a transaction because no URL can express its name.
        var longestTransaction = (key: "", bytes: 0)
        // This maps each name that cleaning has changed to its original.
        var renamed: [ByteString: ByteString] = [:]
        let keyBytesMax = ConsulLimits().keyBytesMax
        try await source.forEachEntry(as: "checked") { given in
            let entry = try placed(given)
            count += 1
            guard (1...keyBytesMax).contains(entry.key.bytes.count) else {
                let reason = "the key of entry \(count) must have 1 to \(keyBytesMax) bytes"
                throw CommandFailure.damaged(path: source.name, reason: reason)
            }
            if let text = warning(about: given, storedAs: entry) {
                Terminal.printError("warning: \(text)")
                hasOddName = true
            }
            if isRenamed(given, as: entry) { renamed[entry.key] = given.key }
            if entry.value.count > longest.bytes { longest = (entry.key.text, entry.value.count) }
            if !ConsulClient.hasExactPath(key: entry.key.text) {
                let bytes = KeyOperation.body(of: [KeyOperation(setting: entry)]).count
                if bytes > longestTransaction.bytes { longestTransaction = (entry.key.text, bytes) }
            }
        }
        for text in source.warnings { Terminal.printError("warning: \(source.name): \(text)") }
        try await refuseCollisions(with: renamed)
        let limits = try await client.settled().limits()
        if let limit = limits?.valueBytesMax, longest.bytes > limit {
            throw CommandFailure.refused(
                status: 413,
                text: "its value has \(longest.bytes) bytes, and the server takes \(limit); raise "
                    + "its kv_max_value_size. Nothing was imported",
                what: "importing '\(longest.key)'"
            )
        }
        if let limit = limits?.transactionBytesMax,
            longestTransaction.bytes > max(limit, limits?.valueBytesMax ?? 0)
        {
            throw CommandFailure.exceedsTransaction(what: "checking '\(longestTransaction.key)'")
        }
        return (count, hasOddName || !source.warnings.isEmpty)
    }

    /// Throws if two entries would get the same name, since the later would silently replace the
    /// earlier.
    private func refuseCollisions(with renamed: [ByteString: ByteString]) async throws {
        guard !renamed.isEmpty else { return }
        try await source.forEachEntry(as: "compared") { given in
            let name = try placed(given).key
            guard let other = renamed[name], other != given.key else { return }
            throw CommandFailure.usage(
                "'\(other)' and '\(given.key)' would both be imported as '\(name)'; remove one, or "
                    + "keep both names with roost kv import"
                    + (cleansNames ? "" : " without --prefix") + ". Nothing was imported"
            )
        }
    }

    /// Throws if the token may not write one of the keys. A server that cannot say passes.
    package func requireRights(at client: ConsulClient) async throws {
        let rights = KeyRights(at: client)
        guard try await rights.ask("write-prefix", on: [folder]) == .given([false]) else { return }
        var (names, byteCount) = ([String](), 0)
        func check() async throws {
            defer { (names, byteCount) = ([], 0) }
            guard !names.isEmpty,
                case .given(let verdicts) = try await rights.ask("write", on: names),
                let denied = verdicts.firstIndex(of: false)
            else { return }
            throw CommandFailure.refused(
                status: 403,
                text: "Permission denied: the token may not write this key. Nothing was imported",
                what: "importing '\(names[denied])'"
            )
        }
        try await source.forEachEntry(as: "authorized") { given in
            let entry = try placed(given)
            if names.count == ConsulLimits.authorizationsMax
                || byteCount + entry.key.bytes.count > CommandLimits.authorizedNameBytesMax
            {
                try await check()
            }
            names.append(entry.name)
            byteCount += entry.key.bytes.count
        }
        try await check()
    }

    /// Asks for consent if the import overwrites keys, and no history would keep their values.
    fileprivate func requireUndoOrConsent(at client: ConsulClient) async throws {
        if await client.keepsHistory(of: .prefix(folder)) { return }
        let existing = Set(try await client.keys(folder))
        var count = 0
        try await source.forEachEntry(as: "compared") { given in
            if existing.contains(try placed(given).key.text) { count += 1 }
        }
        guard count > 0 else { return }
        try Consent.require(
            "Overwrite \(count) existing key\(count == 1 ? "" : "s") for good?",
            preview: ["the server has no history, so this import cannot be undone"]
        )
    }

    package func write(count: Int, to client: ConsulClient) async throws {
        let loss = await ImportLoss(in: folder, at: client)
        let batches = ImportBatches(client, noting: loss)
        do {
            try await source.forEachEntry(as: "imported") { try await batches.add(placed($0)) }
            try await batches.flush()
        } catch {
            Terminal.printError(
                "stopped after \(batches.writtenCount) of \(count) keys; the import can be repeated"
            )
            await loss?.report()
            throw error
        }
        await loss?.report()
    }
}

extension ConsulClient {
    fileprivate struct AgentSettings: Decodable {
        var valueBytesMax: Int?
        var transactionBytesMax: Int?

        enum CodingKeys: String, CodingKey {
            case valueBytesMax = "KVMaxValueSize"
            case transactionBytesMax = "TxnMaxReqLen"
        }
    }

    private struct Agent: Decodable {
        var settings: AgentSettings

        enum CodingKeys: String, CodingKey { case settings = "DebugConfig" }
    }

    /// Reads the server's limits; returns nil if it does not show them to this token.
    fileprivate func limits() async throws(CommandFailure) -> AgentSettings? {
        let what = "reading the server's limits"
        let response = try await send(.get, "/v1/agent/self", what: what, accepted: [403, 404])
        return try? Self.decode(Agent.self, response, what: what).settings
    }
}
