import ArgumentParser
import Bytes
import Foundation
import Moments
import Platform
import RoostClient

struct ZnodeCommands: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "znode",
        abstract: "Read and write ZooKeeper znodes.",
        discussion: """
            Uses the HTTP port. Access lists apply as for ZooKeeper's clients: authenticate \
            with --auth-file or ROOST_ZNODE_AUTH. With Consul's ACLs on, the token also \
            needs operator read, or write.

            EXAMPLES
              roost znode create /app/config fast --parents
              roost znode get /app/config
              roost znode ls /app --long
              roost znode get /app/secret --auth-file app.auth
              roost znode export /app >app.json
            """,
        subcommands: [
            ZnodeList.self, ZnodeGet.self, ZnodeSet.self, ZnodeCreate.self, ZnodeDelete.self,
            ZnodeStatCommand.self, AccessListCommand.self, ZnodeCopy.self, ZnodeExport.self,
            ZnodeImport.self,
        ]
    )
}

struct ZnodeConditionOptions: ParsableArguments {
    @Option(
        parsing: .unconditional,
        help: "Only if its data version equals this.",
        transform: { text in
            if let version = Int32(IndexText.ungrouped(text)) { return Int(version) }
            throw ValidationError("a version is a number, as roost znode stat shows it")
        }
    )
    var ifVersion: Int?
    @Option(
        index: "Only if its ModifyIndex equals this; also notices a znode that was created anew."
    )
    var cas: UInt64?
}

struct ZnodeList: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ls",
        abstract: "List the children of a znode.",
        discussion: """
            Exit code 1: znode not found.

            EXAMPLES
              roost znode ls
              roost znode ls /app --long
              roost znode ls /app --recursive      the paths of all znodes below
            """,
        aliases: ["list"]
    )

    @Argument(help: "Znode; default: /.") var path: ZnodePath?
    @Flag(name: [.short, .long], help: "Add size, version, children, time and owner.")
    var long = false
    @Flag(name: .recursive, help: "List all znodes below it, by their paths.")
    var recursive = false
    @Flag(help: .hidden) var znode = false
    @OptionGroup var options: ReadOptions

    func validate() throws { try path?.validate() }

    func run() async throws {
        let root = path?.text ?? "/"
        try await options.perform(seeking: SoughtName(.znode(root), to: .list)) {
            let client = ZnodeClient(client: $0)
            var rows: [[String]] = []
            if recursive {
                let top = ByteString(root)
                try await client.walk(from: root, withData: false) { znode in
                    guard znode.path != top else { return }
                    let (name, path) = (znode.path.znodeName.exactText, znode.path.exactText)
                    let child = ZnodeChild(name: name, path: path, stat: znode.record?.stat)
                    try show(child, as: path, orAddTo: &rows)
                }
            } else {
                for child in try await client.children(of: root) {
                    try show(child, as: child.name, orAddTo: &rows)
                }
            }
            guard !rows.isEmpty else { return }
            Terminal.table(["NAME", "BYTES", "VERSION", "CHILDREN", "MODIFIED", "OWNER"], rows)
        }
    }

    private func show(_ child: ZnodeChild, as name: String, orAddTo rows: inout [[String]]) throws {
        if recursive, child.stat == nil {
            Terminal.printError("warning: \(child.path) is restricted; nothing below it is listed")
        }
        if options.json { return try Terminal.json(child) }
        guard long else { return Terminal.line(name) }
        guard let stat = child.stat else {
            return rows.append([name, "-", "-", "-", "restricted", ""])
        }
        let numbers = [stat.size, stat.version, stat.children].map { "\($0)" }
        rows.append([name] + numbers + [stat.modifyTime, stat.ephemeralOwner ?? ""])
    }
}

struct ZnodeGet: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "get",
        abstract: "Print the data of a znode.",
        discussion: """
            Writes the exact bytes to a pipe or file. On a terminal, escapes control characters \
            other than line breaks and tabs, and ends the line.

            Exit code 1: znode not found.

            EXAMPLES
              roost znode get /app/config
              roost znode get /app/config --json      data in base64, stat and access list
            """
    )

    @Argument(help: "Znode.") var path: ZnodePath
    @OptionGroup var options: ReadOptions

    func validate() throws { try path.validate() }

    func run() async throws {
        try await options.perform(seeking: SoughtName(.znode(path.text), to: .get)) { client in
            let znode = try await ZnodeClient(client: client).get(path.text)
            if options.json { return try Terminal.json(znode) }
            Terminal.value(Data(base64: znode.data))
        }
    }
}

struct ZnodeStatCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "stat",
        abstract: "Print the stat, access list and kind of a znode.",
        discussion: """
            The indexes are ZooKeeper's czxid, mzxid and pzxid.

            Exit code 1: znode not found.

            EXAMPLES
              roost znode stat /app/config
              roost znode stat /app/config --json | jq .Stat.Version
            """
    )

    @Argument(help: "Znode.") var path: ZnodePath
    @OptionGroup var options: ReadOptions

    func validate() throws { try path.validate() }

    func run() async throws {
        try await options.perform(seeking: SoughtName(.znode(path.text), to: .get)) { client in
            var znode = try await ZnodeClient(client: client).get(path.text)
            znode.data = nil
            if options.json { return try Terminal.json(znode) }
            let stat = znode.stat
            let rows: [[String]] = [
                ["path", znode.path],
                ["data", "\(stat.size) bytes, version \(stat.version)"],
                ["created", "\(stat.createTime), index \(stat.createIndex)"],
                ["modified", "\(stat.modifyTime), index \(stat.modifyIndex)"],
                [
                    "children",
                    "\(stat.children), version \(stat.childrenVersion), "
                        + "index \(stat.childrenIndex)",
                ],
                ["ephemeral", stat.ephemeralOwner.map { "session \($0)" } ?? "no"],
                ["acl version", "\(stat.aclVersion)"],
            ]
            let acl = (znode.acl ?? []).map { ["acl", $0.text] }
            let kind = znode.kind.map {
                [["kind", ZnodeText.kind($0, ttlMilliseconds: znode.ttlMilliseconds)]]
            }
            Terminal.lines(of: rows + acl + (kind ?? [])).forEach(Terminal.line)
        }
    }
}

struct ZnodeSet: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "set",
        abstract: "Set the data of a znode.",
        discussion: """
            DATA is text, @FILE to read a file, or - to read stdin. An empty file or input is \
            refused; for empty data, write ''.

            Exit code 1: znode not found, or condition (--if-version, --cas) not met.

            EXAMPLES
              roost znode set /app/config slow
              roost znode set /app/config @config.json --if-version 3
              roost znode set /app/mode fast --create
            """,
        aliases: ["put"]
    )

    @Argument(help: "Znode.") var path: ZnodePath
    @Argument(help: "Text, @FILE, or - for stdin.") var data: String
    @Flag(help: "If it is missing, create it and its parents; without --acl, open to everyone.")
    var create = false
    @Option(
        help: .init("With --create: entry of a new znode's list.", valueName: "scheme:id:cdrwa"),
        transform: AccessListCheck.entry
    )
    var acl: [ZnodeAccess] = []
    @OptionGroup var conditions: ZnodeConditionOptions
    @OptionGroup var options: ClientOptions

    func validate() throws {
        try path.validate()
        if create, conditions.ifVersion != nil || conditions.cas != nil {
            throw ValidationError("--if-version and --cas cannot be used with --create")
        }
        if !create, !acl.isEmpty {
            throw ValidationError("--acl needs --create; roost znode set-acl changes a list")
        }
    }

    func run(with client: ConsulClient) async throws {
        let (subject, value) = (Subject.znode(try path.exact), try ValueSource.value(of: data))
        try AccessListCheck.warn(about: acl)
        let overwrite = await Overwrite(of: subject, empties: value.isEmpty, at: client)
        let znode = try await write(value, by: ZnodeClient(client: client))
        if options.json { try Terminal.json(znode) }
        await overwrite?.report()
    }

    private func write(_ value: Data, by client: ZnodeClient) async throws -> ZnodeRecord {
        let (path, version, index) = (path.text, conditions.ifVersion, conditions.cas)
        let set = APIRequest.setZnode(path, data: value, ifVersion: version, ifIndex: index)
        let found = try await ZnodeClient.unlessAbsent {
            try await client.record(from: set, for: path).znode
        }
        if let found { return found }
        guard create else {
            throw CommandFailure.conditionNotMet("znode \(path) not found; --create creates it")
        }
        let creation = APIRequest.createZnode(
            path,
            data: value,
            acl: acl,
            withParents: true,
            isSequential: false
        )
        do {
            return try await client.record(from: creation, for: path).znode
        } catch CommandFailure.conditionNotMet {
            // Another client has just created it.
            return try await client.record(from: set, for: path).znode
        }
    }
}

struct ZnodeCreate: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "create",
        abstract: "Create a persistent znode and print its path.",
        discussion: """
            DATA is text, @FILE to read a file, or - to read stdin; default: empty, unless a pipe \
            is open. Without --acl everyone may read and change the znode. The entry auth::cdrwa \
            stands for the users of --auth-file. The ID of a digest entry is USER:HASH, never the \
            password.

            Exit code 1: it exists, or its parent does not.

            EXAMPLES
              roost znode create /app/config fast --parents
              roost znode create /queue/job- @job.json --sequential
              roost znode create /app/secret - --acl auth::cdrwa --auth-file app.auth
              roost znode create /news hi --acl world:anyone:r --acl ip:10.0.0.7:cdrwa
            """
    )

    @Argument(help: "Znode.") var path: String
    @Argument(help: "Text, @FILE, or - for stdin.") var data: String?
    @Flag(help: "Create missing parents, with the same access list.") var parents = false
    @Flag(help: "Append a growing number to the name.") var sequential = false
    @Option(
        help: .init("Entry of its access list; repeatable.", valueName: "scheme:id:cdrwa"),
        transform: AccessListCheck.entry
    )
    var acl: [ZnodeAccess] = []
    @OptionGroup var options: ClientOptions

    func validate() throws { try ZnodePath(argument: path).validate() }

    func run(with client: ConsulClient) async throws {
        try AccessListCheck.warn(about: acl)
        // A sequential path keeps a trailing slash: the number is then the znode's whole name.
        let path = sequential ? path : try ZnodePath(argument: path).exact
        let write = APIRequest.createZnode(
            path,
            data: try value(),
            acl: acl,
            withParents: parents,
            isSequential: sequential
        )
        do {
            let znode = try await ZnodeClient(client: client).record(from: write, for: path).znode
            if options.json { try Terminal.json(znode) } else { Terminal.line(znode.path) }
        } catch CommandFailure.absent {
            throw CommandFailure.conditionNotMet(
                "the parent of znode \(path) does not exist; --parents creates it"
            )
        }
    }

    private func value() throws(CommandFailure) -> Data {
        if let data { return try ValueSource.value(of: data) }
        let limit = CommandLimits.pipedDataMilliseconds
        guard !StandardInput.isRedirected || StandardInput.endsEmpty(withinMilliseconds: limit)
        else {
            throw .usage(
                "DATA is missing, and standard input has data or is still open; to read it, "
                    + "add -; for an empty znode, write ''"
            )
        }
        return Data()
    }
}

struct ZnodeDelete: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete",
        abstract: "Delete a znode.",
        discussion: """
            --recursive deletes up to 100,000 znodes in one write. A larger subtree is deleted \
            znode by znode, so an error can leave a part of it.

            \(DeletionOptions.discussion)

            Exit code 1: znode not found, it has children, or condition not met.

            EXAMPLES
              roost znode delete /app/config
              roost znode delete /app/config --if-version 3
              roost znode delete /app --recursive --dry-run
              roost znode delete /app --recursive
            """,
        aliases: ["rm"]
    )

    @Argument(help: "Znode.") var path: ZnodePath
    @Flag(name: .recursive, help: "Delete all znodes below it too.") var recursive = false
    @Flag(help: .hidden) var znode = false
    @OptionGroup var manner: DeletionOptions
    @OptionGroup var conditions: ZnodeConditionOptions
    @OptionGroup var options: ClientOptions

    func validate() throws {
        try path.validate()
        try manner.validate(isRecursive: recursive)
        if recursive, conditions.ifVersion != nil || conditions.cas != nil {
            throw ValidationError("--if-version and --cas cannot be used with --recursive")
        }
        // The server would refuse the root only after everything below it was deleted.
        if path.text == "/" { throw ValidationError("the root cannot be deleted") }
    }

    func run(with client: ConsulClient) async throws {
        let subject: Subject = recursive ? .subtree(try path.exact) : .znode(try path.exact)
        let deletion = Deletion(of: subject, options: manner, client: client)
        try await deletion.perform(json: options.json) {
            let znodes = ZnodeClient(client: client)
            if recursive {
                try await znodes.deleteTree(path.text)
            } else {
                let (version, index) = (conditions.ifVersion, conditions.cas)
                try await znodes.delete(path.text, ifVersion: version, ifIndex: index)
            }
            if options.json { try Terminal.json(["Path": path.text, "Result": "true"]) }
        }
    }
}
