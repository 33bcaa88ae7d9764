import AgentState
import ArgumentParser
import Bytes
import ClientCommands
import ConsulProtocol
import Foundation
import RoostClient
import TextFormats

/// `consul kv`.
enum ConsulKeys {
    private static let conditionFlags = """
        -cas Only if the key has -modify-index.
        -modify-index=UINT Its ModifyIndex; default: 0, that of a key that does not exist.
        """

    static let commands: [ConsulCommand] = [
        ConsulCommand(
            "kv get [KEY_OR_PREFIX]",
            "Print a key's value, or list keys",
            flags: """
                -recurse Print all keys with this prefix, and their values.
                -keys Print only names: up to -separator, or all with -recurse.
                -separator=TEXT Default: /.
                -detailed Print indexes, flags and session too.
                -base64 Print values in base64.
                """,
            example: "-recurse app/",
            run: get
        ),
        ConsulCommand(
            "kv put KEY [DATA]",
            "Set a key; DATA may be @FILE, or - for standard input",
            flags: """
                \(conditionFlags)
                -flags=UINT A number that is stored with the key.
                -base64 DATA is in base64.
                -acquire Lock the key for -session.
                -release Unlock it.
                -session=ID The session.
                """,
            example: "app/mode fast",
            run: put
        ),
        ConsulCommand(
            "kv delete KEY_OR_PREFIX",
            "Delete a key",
            flags: "\(conditionFlags)\n-recurse Delete all keys with this prefix.",
            example: "-recurse app/",
            run: delete
        ),
        ConsulCommand("kv export [PREFIX]", "Print keys as JSON", example: "app/ >app.json") {
            call in
            try call.requireArguments(atMost: 1)
            var export = KeyExport()
            export.prefix = call.arguments.first ?? ""
            try await call.perform(or: "Error querying Consul agent") {
                try await export.write(from: $0, mustBeWhole: false)
            }
        },
        ConsulCommand(
            "kv import DATA",
            "Set the keys of an export; DATA may be @FILE, or - for standard input",
            flags: "-prefix=PREFIX Put this and a slash before each key.",
            example: "@app.json",
            run: importKeys
        ),
    ]

    private static func name(of call: ConsulCall, mayBeEmpty: Bool) throws(ConsulFailure) -> KeyName
    {
        try call.requireArguments(atMost: 1)
        let name = KeyName(call.arguments.first ?? "")
        guard mayBeEmpty || !name.written.isEmpty else {
            throw ConsulFailure("Error! Missing KEY argument")
        }
        return name
    }

    private static func get(_ call: ConsulCall) async throws {
        let (flags, context) = (call.flags, "Error querying Consul agent")
        let (isRecursive, omitsValues) = (flags.isOn("recurse"), flags.isOn("keys"))
        let name = try name(of: call, mayBeEmpty: isRecursive || omitsValues)
        let read = APIRequest.readKeys(name.written, isPrefix: false)
        let records: [KeyRecord]
        if isRecursive {
            records = try await call.perform(asking: read, or: context) {
                try await $0.records("/" + name.written, isPrefix: true).records
            }
        } else if omitsValues {
            let prefix = try await call.perform(or: context) { _ in try name.clean }
            let separator = flags.given("separator") ?? "/"
            let list = APIRequest.listKeys(prefix: prefix, separator: separator)
            let names = try await call.json(list, or: context)
            return ConsulOutput.lines(names.elements.map(\.shown))
        } else {
            let found = try await call.perform(asking: read, or: context) {
                try await $0.record(of: "/" + name.written)
            }
            guard let found else {
                throw ConsulFailure("Error! No key exists at: \(name.written)")
            }
            records = [found]
        }
        let (isEncoded, isDetailed) = (flags.isOn("base64"), flags.isOn("detailed"))
        var output = Data()
        for (number, record) in records.enumerated() {
            let before =
                isDetailed
                ? (number > 0 ? "\n" : "") + details(of: record, omitsValue: omitsValues)
                : isRecursive ? record.key + (omitsValues ? "" : ":") : ""
            output.append(Data(((number > 0 ? "\n" : "") + before).utf8))
            guard !omitsValues else { continue }
            output.append(isEncoded ? Data((record.value ?? "").utf8) : record.bytes)
        }
        if !records.isEmpty { ConsulOutput.line(output) }
    }

    /// The output of `-detailed` that precedes the value.
    private static func details(of record: KeyRecord, omitsValue: Bool) -> String {
        let width = 17
        let lines = [
            ("CreateIndex", "\(record.createIndex)"), ("Flags", "\(record.flags)"),
            ("Key", record.key), ("LockIndex", "\(record.lockIndex)"),
            ("ModifyIndex", "\(record.modifyIndex)"), ("Session", record.session ?? "-"),
        ].map { $0.padded(to: width) + $1 }
        let last = "Value".padded(to: record.bytes.isEmpty ? 0 : width)
        return (lines + [omitsValue ? "" : last]).joined(separator: "\n")
    }

    private static func put(_ call: ConsulCall) async throws {
        let (flags, words) = (call.flags, call.arguments)
        guard let key = words.first else { throw ConsulFailure("Error! Missing KEY argument") }
        guard words.count <= 2 else {
            throw ConsulFailure("Error! Too many arguments (expected 1 or 2, got \(words.count))")
        }
        var value = try ConsulCall.contents(of: words.dropFirst().first ?? "", or: "Error! ")
        if flags.isOn("base64") {
            // Invalid base64 is refused. Consul would store the part that it could decode.
            do throws(DecodeError) { value = Data(try Base64.decoded(Array(value))) } catch {
                throw ConsulFailure("Error! Cannot base 64 decode data: \(error.text)")
            }
        }
        let verb = ["cas", "acquire", "release"].first { flags.isOn($0) }
        let index = flags["modify-index"].flatMap { UInt64($0) } ?? 0
        let missing = "Error! Missing -session (required with -acquire and -release)"
        let session = verb == nil || verb == "cas" ? nil : try call.required("session", or: missing)
        let context =
            verb == "cas" ? "Error! Did not write to \(key)" : "Error! Failed writing data"
        guard !key.hasPrefix("/") else {
            throw ConsulFailure("\(context): Invalid key. Key must not begin with a '/': \(key)")
        }
        let write = APIRequest.putKey(
            key,
            value: value,
            flags: flags["flags"].flatMap { UInt64($0) },
            ifIndex: verb == "cas" ? index : nil,
            acquire: verb == "acquire" ? session : nil,
            release: verb == "release" ? session : nil
        )
        // Like Consul's command, this one never asks.
        let overwrite = try await call.perform(or: context) {
            value.isEmpty ? await Overwrite(emptying: key, locks: verb == "acquire", at: $0) : nil
        }
        let response = try await call.send(write, or: context)
        let reason =
            index == 0 ? "CAS performed with index=0 and key already exists." : "CAS failed"
        let (success, failure) =
            switch verb {
            case "acquire": ("Lock acquired on", "Error! Did not acquire lock")
            case "release": ("Lock released on", "Error! Did not release lock")
            default: ("Data written to", "\(context): \(reason)")
            }
        guard response.text != "false" else {
            throw ConsulFailure(failure + (response.reason.map { ": \($0)" } ?? ""))
        }
        guard response.text == "true" else {
            throw ConsulFailure("\(context): unexpected response; is this Consul's HTTP API?")
        }
        ConsulOutput.line("Success! \(success): \(key)")
        await overwrite?.report()
    }

    private static func delete(_ call: ConsulCall) async throws {
        let (isRecursive, isConditional) = (call.flags.isOn("recurse"), call.flags.isOn("cas"))
        let name = try name(of: call, mayBeEmpty: isRecursive)
        let index = call.flags["modify-index"].flatMap { $0 == "0" ? nil : UInt64($0) }
        if isConditional, index == nil {
            throw ConsulFailure(
                "Cannot delete a key that does not exist. Provide a -modify-index greater than 0."
            )
        }
        if !isConditional, index != nil {
            throw ConsulFailure("Cannot specify -modify-index without -cas!")
        }
        if isConditional, isRecursive {
            throw ConsulFailure("Cannot specify both -cas and -recurse!")
        }
        let failure =
            isRecursive
            ? "Error! Did not delete prefix"
            : isConditional ? "Error! Did not delete key" : "Error deleting key"
        let context = "\(failure) \(name.written)"
        let isDone = try await call.perform(asking: .deleteKey(name.written), or: context) {
            client in
            let delete = { try await client.delete(name, isPrefix: isRecursive, index: index) }
            guard isRecursive else { return try await delete() }
            return try await UnaskedDeletion.perform(prefix: name.written, at: client, delete)
        }
        guard isDone else { throw ConsulFailure("\(context): CAS failed") }
        let what = isRecursive ? "keys with prefix" : "key"
        ConsulOutput.line("Success! Deleted \(what): \(name.written)")
    }

    private static func importKeys(_ call: ConsulCall) async throws {
        try call.requireArguments(atMost: 1)
        guard let data = call.arguments.first else {
            throw ConsulFailure("Error! Missing DATA argument")
        }
        let prefix = call.flags["prefix"] ?? ""
        let (job, count) = try await call.perform(or: "Cannot unmarshal data") { client in
            let job = try ImportJob(ImportSource(data), prefix: prefix, cleansNames: true)
            return (job, try await job.check(for: client))
        }
        try await call.perform(or: "Error! Failed writing data") {
            try await job.requireRights(at: $0)
            try await job.write(count: count, to: $0)
        }
        try await job.source.forEachEntry(as: "listed") {
            ConsulOutput.line("Imported: \(try job.placed($0).key)")
        }
    }
}
