import ArgumentParser
import Bytes
import Foundation
import Moments
import RoostClient

struct HistoryCommand: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "history",
        abstract: "List past changes of keys, znodes or a service; show or restore a version.",
        discussion: """
            Lists the changes that the server keeps, newest first; without NAME, those of all keys \
            and znodes. The index of a change also names the version that it wrote. Of a large \
            change, the table shows the first names and the count, and --json shows all names.

            To see who made a change, or to select by that, the token needs operator = "read". \
            To see the accessors of other tokens, it also needs acl = "read".

            --restore writes an old value again, without asking. It leaves a key's lock and a \
            znode's access list as they are, and refuses if that list may show the value to new \
            readers. To reverse a whole change, such as the deletion of a folder, use roost undo.

            Exit code 1: no such version, or condition not met.

            EXAMPLES
              roost history --since 15m
              roost history app/mode
              roost history app/ --recursive --limit 100
              roost history --znode /app/config
              roost history --znode /app --recursive --client 10.0.0.7
              roost history app/mode --show 30 >old.txt
              roost history app/mode --diff 42               what change 42 did
              roost history app/mode --diff 42 --from 17
              roost history app/mode --restore 30 --cas 42   only if 42 is still the newest
            """
    )

    @Argument(help: "A key; with --znode a znode, with --service a service.") var name: String?
    @OptionGroup var target: SubjectOptions
    @Option(
        parsing: .unconditional,
        help: "Maximum number of changes to list. [default: 20; with --since, all]"
    )
    var limit: Int?
    @Option(help: .init("List only later changes. \(MomentReader.pointHelp)", valueName: "moment"))
    var since: String?
    @Option(index: "List only changes before this index.", valueName: "index") var before: UInt64?
    @Option(help: ArgumentHelp("List only changes from this IP address.", valueName: "address"))
    var client: String?
    @Option(help: ArgumentHelp("List only changes by this token.", valueName: "id"))
    var accessor: String?
    @Option(help: ArgumentHelp("List only changes by this ZooKeeper session.", valueName: "id"))
    var session: String?
    @Option(index: "Print this version's value.", valueName: "index") var show: UInt64?
    @Option(index: "Compare this version with the one before it.", valueName: "index")
    var diff: UInt64?
    @Option(index: "With --diff: compare with this version instead.", valueName: "index")
    var from: UInt64?
    @Option(index: "Write this version's value again.", valueName: "index") var restore: UInt64?
    @Option(
        index: "With --restore: only if ModifyIndex equals this; 0: if the key is deleted.",
        valueName: "index"
    )
    var cas: UInt64?
    @OptionGroup var options: ReadOptions

    private var authors: [(String, String?)] {
        [("client", client), ("accessor", accessor), ("session", session)].filter { $0.1 != nil }
    }

    /// What is listed. Without a name, that is all of the kind that the flags say, or of both.
    private var subjects: [Subject] {
        if let name { return [target.subject(named: name)] }
        if target.znode { return [.subtree("/")] }
        return target.key ? [.prefix("")] : [.prefix(""), .subtree("/")]
    }

    private var subject: Subject { subjects[0] }

    func validate() throws {
        if name != nil || target.service { try target.validate(name: name ?? "") }
        if let since { _ = try MomentReader().pastPoint(since, option: "--since") }
        let actions = [show, diff, restore].count { $0 != nil }
        if actions > 1 { throw ValidationError("use only one of --show, --diff and --restore") }
        if actions == 1, !subject.isSingle || before != nil || since != nil {
            throw ValidationError(
                "--show, --diff and --restore are for one key or znode, without --before or --since"
            )
        }
        if actions == 1, !authors.isEmpty {
            throw ValidationError("--client, --accessor and --session are only for listing")
        }
        if from != nil, diff == nil { throw ValidationError("--from requires --diff") }
        if cas != nil, restore == nil { throw ValidationError("--cas requires --restore") }
        if limit ?? 1 < 1 || before == 0 {
            throw ValidationError("--limit and --before must be at least 1")
        }
    }

    func run(with client: ConsulClient) async throws {
        var command = self
        if let name { command.name = await meantName(name, client) }
        if let name, command.name != name, await client.has(.znode(ZnodePath(argument: name).text))
        {
            Terminal.printError("this is the history of keys; for the znode \(name) add --znode")
        }
        if let name, restore != nil {
            let meant = target.znode ? try ZnodePath(argument: name).exact : command.subject.name
            guard [meant, "/" + meant].contains(name) else {
                throw CommandFailure.ambiguous(name, meaning: meant)
            }
        }
        try await command.act(client)
    }

    /// The name to look up. Leading slashes are dropped, as by `kv get`, unless the history has a
    /// key with them, which a transaction can write.
    private func meantName(_ name: String, _ client: ConsulClient) async -> String {
        let bare = String(decoding: name.utf8.drop { $0 == UInt8(ascii: "/") }, as: UTF8.self)
        guard !target.znode, !target.service, bare != name, target.recursive || !bare.isEmpty
        else { return name }
        var hasChanges = false
        // Errors are ignored, because the token may be allowed to read only the name without
        // slashes. Any other error recurs in the next request.
        _ = try? await HistoryClient(client: client, subject: subject)
            .scan(before: nil, pageItems: 1) { _ in
                hasChanges = true
                return false
            }
        return hasChanges ? name : bare
    }

    private func act(_ client: ConsulClient) async throws {
        let history = HistoryClient(client: client, subject: subject)
        if let show {
            let version = try await existing(show, in: history)
            if options.json { return try Terminal.json(version) }
            Terminal.value(version.bytes)
        } else if let diff {
            try await compare(diff, in: history)
        } else if let restore {
            let version = try await existing(restore, in: history)
            try await VersionRestore(version, of: subject, cas: cas, client: client).run()
            if options.json { return try Terminal.json(["Restored": version.index]) }
            Terminal.line("restored version \(version.index) of \(subject)")
        } else {
            try await listing(client).run()
        }
    }

    private func existing(_ index: UInt64, in history: HistoryClient) async throws -> Version {
        let version = try await history.version(index)
        guard version.isAbsent else { return version }
        let before = try await history.version(before: index)
        let advice = before.isAbsent ? "" : "; its last value is version \(before.index)"
        throw CommandFailure.conditionNotMet("change \(index) deleted \(subject)\(advice)")
    }

    private func listing(_ client: ConsulClient) throws -> HistoryListing {
        let reader = MomentReader()
        let start = try since.map { try reader.pastPoint($0, option: "--since") }
        if let since, case .time(let time) = start {
            Terminal.printError(reader.explanation(of: since, milliseconds: time))
        } else if let since, Terminal.isOutput {
            Terminal.printError("\(since) is taken for an index; an age needs a unit, as in 15m")
        }
        return HistoryListing(
            client: client,
            subjects: subjects,
            authors: authors,
            before: before,
            since: start,
            limit: limit ?? (start == nil ? 20 : .max),
            json: options.json
        )
    }

    // MARK: Comparing

    private struct Comparison: Encodable {
        var from: UInt64
        var to: UInt64
        var lines: [String]

        enum CodingKeys: String, CodingKey {
            case from = "From"
            case to = "To"
            case lines = "Lines"
        }
    }

    private func compare(_ index: UInt64, in history: HistoryClient) async throws {
        let changes = from == nil ? try await history.allChanges(at: index) : []
        let lists = changes.reversed().compactMap(\.listChange)
        if !lists.isEmpty, changes.allSatisfy({ $0.action == "acl" }) {
            guard options.json else { return Self.print(difference: lists) }
            return try Terminal.json(
                Comparison(from: changes.last?.previousIndex ?? 0, to: index, lines: lists)
            )
        }
        let new = try await history.version(index)
        let old: Version
        if let from {
            old = try await history.version(from)
        } else {
            old = try await history.version(before: index)
        }
        let lines = lists + Self.difference(from: old, to: new)
        if options.json {
            return try Terminal.json(Comparison(from: old.index, to: new.index, lines: lines))
        }
        for (mark, version) in [("---", old), ("+++", new)] {
            Terminal.line("\(mark) " + (version.isAbsent ? "(absent)" : "version \(version.index)"))
        }
        Self.print(difference: lines)
    }

    static func print(difference lines: [String], indent: String = "") {
        let paint = Paint.output
        let colours: [Unicode.Scalar: Paint.Colour] = ["-": .red, "+": .green]
        for line in lines {
            let colour = line.unicodeScalars.first.flatMap { colours[$0] }
            let parts = line.split(separator: "\t", omittingEmptySubsequences: false).map { part in
                colour.map { paint($0, String(part)) } ?? PrintableText.escaping(String(part))
            }
            Terminal.paintedLine(indent + parts.joined(separator: "\t"))
        }
    }

    static func difference(from old: Version, to new: Version) -> [String] {
        var lines: [String] = []
        if let was = old.flags, let now = new.flags, was != now {
            lines.append("flags: \(was) -> \(now)")
        }
        let (was, now) = (Array(old.bytes), Array(new.bytes))
        guard was != now else { return lines }
        guard
            [was, now].allSatisfy({
                !$0.contains(0) && String(validating: $0, as: UTF8.self) != nil
            })
        else { return lines + ["binary values differ: \(was.count) -> \(now.count) bytes"] }
        return lines + LineDifference(from: was, to: now).unified
    }
}
