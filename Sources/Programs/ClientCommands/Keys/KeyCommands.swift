import ArgumentParser
import Foundation
import RoostClient

struct KeyCommands: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "kv",
        abstract: "Read and write keys.",
        discussion: """
            EXAMPLES
              roost kv put app/mode fast
              roost kv get app/mode
              roost kv list app/ --keys
              roost kv delete app/ --recursive
              roost kv export app/ >app.json
              roost kv import @app.json
            """,
        subcommands: [
            KeyGet.self, KeyPut.self, KeyCreate.self, KeyDelete.self, KeyList.self, KeyStat.self,
            KeyExport.self, KeyImport.self,
        ]
    )
}

struct KeyGet: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "get",
        abstract: "Print the value of a key.",
        discussion: """
            Writes the exact bytes to a pipe or file. On a terminal, escapes control characters \
            other than line breaks and tabs, and ends the line.

            Exit code 1: key not found.

            EXAMPLES
              roost kv get app/mode
              roost kv get app/certificate >certificate.pem
              roost kv get app/mode --json
            """
    )

    @Argument(help: "Key.") var key: String
    @Flag(help: "Read from the leader, after it confirms its leadership.") var consistent = false
    @OptionGroup var options: ReadOptions

    func validate() throws {
        if consistent && options.stale {
            throw ValidationError("use --consistent or --stale, not both")
        }
    }

    func run() async throws {
        try await options.perform(seeking: SoughtName(.key(key), to: .get)) { client in
            guard let record = try await client.record(of: key, isConsistent: consistent) else {
                throw CommandFailure.absent("key '\(key)'")
            }
            if options.json { return try Terminal.json(record) }
            Terminal.value(record.bytes)
        }
    }
}

struct KeyPut: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "put",
        abstract: "Set the value of a key.",
        discussion: """
            VALUE is text, @FILE to read a file, or - to read stdin. An empty file or input is \
            refused; for an empty value, write ''. To set text that begins with @, pipe it: \
            echo -n @x | roost kv put k -

            Put -- before a value that begins with a dash. If an empty value erases the old one, \
            or a write without --flags resets the key's flags, the command says so, and prints \
            how to undo that.

            EXAMPLES
              roost kv put app/mode fast
              roost kv put app/certificate @certificate.pem
              tar c conf | roost kv put app/conf.tar -
              roost kv put app/mode slow --cas 42      only if ModifyIndex is still 42
              roost kv put app/mode fast --cas 0       only if the key is new
              roost kv put app/leader n1 --acquire "$SESSION"

            Exit code 1: condition (--cas, --acquire, --release) not met.
            """,
        aliases: ["set"]
    )

    @Argument(help: "Key.") var key: String
    @Argument(help: "Text, @FILE, - for stdin, or '' for an empty value.") var value: String
    @Option(parsing: .unconditional, help: "Number to store with the key.") var flags: UInt64?
    @Option(index: "Set only if ModifyIndex equals this; 0: only if the key is new.")
    var cas: UInt64?
    @Option(help: "Lock the key with this session.") var acquire: String?
    @Option(help: "Unlock the key held by this session.") var release: String?
    @OptionGroup var options: ClientOptions

    func validate() throws {
        // The server would take an empty session for none, and write without the lock.
        if acquire == "" || release == "" { throw ValidationError("the session's ID is empty") }
    }

    func run(with client: ConsulClient) async throws {
        let (name, value) = (try KeyName(key).exact, try ValueSource.value(of: value))
        let overwrite = await Overwrite(
            of: .key(name),
            empties: value.isEmpty,
            locks: acquire != nil,
            resetsFlags: flags == nil,
            at: client
        )
        let write = APIRequest.putKey(
            name,
            value: value,
            flags: flags,
            ifIndex: cas,
            acquire: acquire,
            release: release
        )
        let response = try await client.send(write.named("setting '\(key)'"))
        let isDone = response.text == "true"
        if options.json { try Terminal.json(["Key": key, "Result": response.text]) }
        guard isDone else {
            throw CommandFailure.conditionNotMet(
                "key '\(key)' not set: \(response.reason ?? refusal)"
            )
        }
        await overwrite?.report()
    }

    private var refusal: String {
        if cas == 0 { return "it already exists" }
        if let cas { return "its ModifyIndex is not \(cas)" }
        if acquire != nil { return "another session holds it, or its lock delay has not passed" }
        if release != nil { return "held by another session or not locked" }
        return "the server refused"
    }
}

struct KeyCreate: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "create",
        abstract: "Set a key only if it does not exist.",
        discussion: """
            VALUE is text, @FILE to read a file, or - to read stdin. For an empty value, write ''.

            Exit code 1: the key exists.

            EXAMPLE
              roost kv create app/mode fast
            """
    )

    @Argument(help: "Key.") var key: String
    @Argument(help: "Text, @FILE, - for stdin, or '' for an empty value.") var value: String
    @OptionGroup var options: ClientOptions

    func run(with client: ConsulClient) async throws {
        let (name, bytes) = (try KeyName(key).exact, try ValueSource.value(of: value))
        let write = APIRequest.putKey(name, value: bytes, ifIndex: 0)
        let response = try await client.send(write.named("creating '\(key)'"))
        guard response.text == "true" else {
            throw CommandFailure.conditionNotMet(
                "key '\(key)' already exists; roost kv set changes it"
            )
        }
        if options.json { try Terminal.json(["Key": key]) }
    }
}

struct KeyStat: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stat",
        abstract: "Print the size, indexes, flags and lock of a key.",
        discussion: """
            Exit code 1: key not found.

            EXAMPLES
              roost kv stat app/mode
              roost kv stat app/mode --json | jq .ModifyIndex
            """
    )

    @Argument(help: "Key.") var key: String
    @OptionGroup var options: ReadOptions

    func run() async throws {
        try await options.perform(seeking: SoughtName(.key(key), to: .get)) { client in
            guard var record = try await client.record(of: key) else {
                throw CommandFailure.absent("key '\(key)'")
            }
            let rows: [[String]] = [
                ["key", record.key], ["value", "\(record.bytes.count) bytes"],
                ["created", "index \(record.createIndex)"],
                ["modified", "index \(record.modifyIndex)"], ["flags", "\(record.flags)"],
                ["locked", record.session.map { "by session \($0)" } ?? "no"],
                ["lock index", "\(record.lockIndex)"],
            ]
            record.value = nil
            if options.json { return try Terminal.json(record) }
            Terminal.lines(of: rows).forEach(Terminal.line)
        }
    }
}

struct KeyDelete: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete",
        abstract: "Delete a key, or all keys under a prefix.",
        discussion: """
            Succeeds if the key does not exist. A name with an empty part, such as app//mode, is \
            refused, because it usually comes from an empty variable. So is app --recursive if \
            it would take apple too: write app/ for the folder, or --prefix app for both.

            \(DeletionOptions.discussion) Deleting all keys always needs that.

            EXAMPLES
              roost kv delete app/mode
              roost kv delete app/mode --cas 42
              roost kv delete app/ --recursive --dry-run
              roost kv delete app/ --recursive
              roost kv delete --prefix jobs/2026-
            """,
        aliases: ["rm"]
    )

    @Argument(help: "Key, folder or prefix.") var key: String
    @Flag(name: .recursive, help: "Delete the folder KEY with all its keys.") var recursive = false
    @Flag(help: "Delete all keys that begin with KEY, also in other folders.") var prefix = false
    @Option(index: "Delete only if ModifyIndex equals this.") var cas: UInt64?
    @OptionGroup var manner: DeletionOptions
    @OptionGroup var options: ClientOptions

    private var isOfMany: Bool { recursive || prefix }

    func validate() throws {
        try manner.validate(isRecursive: isOfMany)
        if isOfMany, cas != nil {
            throw ValidationError("--cas cannot be used with --recursive")
        }
        if KeyName(key).written.isEmpty, !isOfMany {
            throw ValidationError(
                "missing key; to delete all keys, use roost kv delete '' --recursive"
            )
        }
    }

    func run(with client: ConsulClient) async throws {
        let name = KeyName(key)
        let subject: Subject = isOfMany ? .prefix(try KeyName.prefix(key)) : .key(name.written)
        if name.isOdd {
            // An odd name is clear only if a transaction has stored keys under it.
            do throws(CommandFailure) {
                _ = try await client.oddKeys(name, isPrefix: isOfMany)
            } catch {
                if case .usage = error { _ = try name.exact }
                throw error
            }
        } else if !prefix, let open = OpenPrefix(subject) {
            let keys = try await client.quiet.keys(open.name, separator: "/")
            try open.refuseNeighbours(among: keys, takesOneKey: true)
        }
        if key.hasSuffix("*") {
            Terminal.printError("warning: * is not a wildcard; give the prefix and --recursive")
        }
        let deletion = Deletion(of: subject, options: manner, client: client)
        try await deletion.perform(json: options.json) {
            let isDone = try await client.delete(name, isPrefix: isOfMany, index: cas)
            if options.json { try Terminal.json(["Key": key, "Result": "\(isDone)"]) }
            guard isDone else {
                throw CommandFailure.conditionNotMet(
                    "key '\(key)' not deleted: its ModifyIndex is not \(cas ?? 0)"
                )
            }
        }
        let folder = key.hasSuffix("/") ? key : key + "/"
        if !isOfMany, await client.has(.prefix(folder)) {
            Terminal.printError("the keys under '\(folder)' remain; --recursive deletes them")
        }
    }
}

struct KeyList: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List the keys under a prefix.",
        discussion: """
            Prints key, ModifyIndex, size and value; for binary values only the size.

            EXAMPLES
              roost kv list
              roost kv list app/ --keys
              roost kv list app/ --keys --separator /     one level, like a folder
              roost kv list app/ --json                   one JSON object a line
            """,
        aliases: ["ls"]
    )

    @Argument(help: "Key prefix; default: all keys.") var prefix: String = ""
    @OptionGroup var recursion: ImpliedRecursion
    @Flag(help: "Print only keys.") var keys = false
    @Option(help: "With --keys: list keys only up to this separator.")
    var separator: String?
    @OptionGroup var options: ReadOptions

    func validate() throws {
        if separator != nil, !keys { throw ValidationError("--separator requires --keys") }
    }

    func run() async throws {
        try await options.perform(seeking: SoughtName(.prefix(prefix), to: .list)) { client in
            if keys { try await listKeys(client) } else { try await listRecords(client) }
        }
    }

    private func listKeys(_ client: ConsulClient) async throws {
        for name in try await client.keys(prefix, separator: separator) {
            if options.json { try Terminal.json(["Key": name]) } else { Terminal.line(name) }
        }
    }

    private func listRecords(_ client: ConsulClient) async throws {
        let records = try await client.records(prefix, isPrefix: true).records
        if options.json { return try records.forEach { try Terminal.json($0) } }
        guard !records.isEmpty else { return }
        Terminal.table(
            ["KEY", "INDEX", "BYTES", "VALUE"],
            records.map { record in
                [
                    record.key, "\(record.modifyIndex)", "\(record.bytes.count)",
                    Terminal.abridged(Terminal.shown(record.bytes)),
                ]
            }
        )
    }
}
