import ArgumentParser
import Bytes
import Foundation
import RoostClient

struct ZnodeExport: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "export",
        abstract: "Print a znode and all below it as JSON.",
        discussion: """
            Prints names, data (base64), access lists, kinds, data versions, the counters of \
            sequential children and quotas, in the format of the console and of ZooNavigator. \
            Ephemeral znodes are left out, and named. Times, zxids and the versions of access \
            lists start anew at an import. A large subtree is read in pages, so the export may \
            have only a part of a concurrent change; roost snapshot save keeps everything, as of \
            one moment.

            Exit code 1: znode not found, or you may not read all znodes or the hashes in their \
            access lists. Nothing is printed then.

            EXAMPLES
              roost znode export /app >app.json
              roost znode export / --auth-file admin.auth | gzip >all.json.gz
            """
    )

    @Argument(help: "Znode.") var path: ZnodePath
    @OptionGroup var recursion: ImpliedRecursion
    @OptionGroup var quotas: QuotaOption
    @OptionGroup var options: ReadOptions

    func validate() throws { try path.validate() }

    func run() async throws {
        try await options.perform(seeking: SoughtName(.znode(path.text), to: .get)) { client in
            let root = ByteString(path.text)
            let znodes = try await SubtreeExport(
                root: root,
                needsLists: true,
                takesQuotas: !quotas.noQuotas,
                client: ZnodeClient(client: client)
            ).contents()
            if znodes.isEmpty { Terminal.printError("warning: the export has no znodes") }
            let text = try ZnodeFile.text(of: znodes, below: root.znodeParent)
            guard Terminal.isOutput else { return Terminal.write(Data(text + "\n".utf8)) }
            Terminal.paintedLine(PrintableText.escapingJSON(String(decoding: text, as: UTF8.self)))
        }
    }
}

struct QuotaOption: ParsableArguments {
    @Flag(help: "Leave the quotas out.") var noQuotas = false
}

/// The options that an import and a copy share.
struct ZnodeImportOptions: ParsableArguments {
    static let discussion = """
        It shows the difference first. Missing znodes are created, existing ones are overwritten, \
        and others stay. A missing parent gets the access list of the znode above it. No version \
        or counter falls, and no access list is widened without --replace-acl. It prints the \
        command that undoes this.

        It needs --yes, or your answer at a terminal, to narrow the access list or change the kind \
        of an existing znode, to show data to more readers, to create sequential children without \
        their parent's counter, or if the history or access lists may not allow an undo. Up to \
        1 MiB is one write; if a larger import stops midway, repeat it.
        """

    @Option(
        help: .init(
            "Entry of the access list of new znodes; repeatable. Existing ones then keep theirs.",
            valueName: "scheme:id:cdrwa"
        ),
        transform: AccessListCheck.entry
    )
    var acl: [ZnodeAccess] = []
    @Flag(help: "Give existing znodes the source's access lists, even if those grant more.")
    var replaceAcl = false
    @OptionGroup var quotas: QuotaOption
    @OptionGroup var manner: SubtreeChangeOptions

    func validate() throws {
        if replaceAcl, !acl.isEmpty { throw ValidationError("give either --acl or --replace-acl") }
    }
}

struct ZnodeImport: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "import",
        abstract: "Create or overwrite the znodes of an export.",
        discussion: """
            DATA is @FILE, - for stdin, or the JSON itself, from roost znode export, the console \
            or ZooNavigator; in UTF-8 or UTF-16, with or without gzip. An export of /site/app has \
            only the name app, so --below /site puts it back. In an export of /, the root stands \
            for the znode of --below, which gets its access list, its counter and any data.

            \(ZnodeImportOptions.discussion)

            Exit code 1: refused, or not confirmed; 5: invalid or cut off; 6: not an export.

            EXAMPLES
              roost znode import @app.json --below /
              roost znode import @app.json --below /staging --dry-run
              roost znode export /app --address old1:8500 | roost znode import - --below /
            """
    )

    @Argument(help: "@FILE, - for stdin, or JSON.") var data: String
    @Option(help: .init("Znode under which the export's znodes are put.", valueName: "path"))
    var below: ZnodePath
    @OptionGroup var importing: ZnodeImportOptions
    @OptionGroup var options: ClientOptions

    func validate() throws { try below.validate() }

    func run(with client: ConsulClient) async throws {
        try AccessListCheck.warn(about: importing.acl)
        let folder = ByteString(try below.exact)
        let file = try ZnodeFile(data)
        if file.znodes.isEmpty { Terminal.printError("warning: the export has no znodes") }
        if let bare = file.znodes.first(where: { $0.sequence == nil }) {
            Terminal.printError(
                "warning: the file lacks versions and sequence counters, as for \(bare.path)"
            )
        }
        let znodes = file.znodes.map { znode in
            var moved = znode
            moved.path = znode.path.moved(from: "/", to: folder)
            return moved
        }
        let server = ZnodeClient(client: client.quiet)
        let plan = ImportPlan(znodes: znodes, folder: folder, options: importing, client: server)
        var change = try await plan.change(titled: "Import below \(folder)")
        if !file.unknownFields.isEmpty {
            let names = file.unknownFields.sorted().prefix(CommandLimits.previewItemsMax)
            change.warnings.append("unknown fields are ignored: \(names.joined(separator: ", "))")
        }
        if let top = znodes.first?.path, top != folder, top.znodeName == folder.znodeName,
            znodes.allSatisfy({ $0.path.isInSubtree(top) }),
            change.steps.contains(where: { $0.wanted.path == top && $0.present == nil })
        {
            change.warnings.append(
                "this creates \(top); to import into \(folder), write --below \(folder.znodeParent)"
            )
        }
        try await change.perform(importing.manner, json: options.json, at: client)
    }
}

struct ZnodeCopy: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "copy",
        abstract: "Copy a znode and all below it to another path.",
        discussion: """
            TARGET is the path of the copy itself. All that roost znode export keeps is copied; \
            ephemeral znodes are not. Nothing is written unless you may read all of SOURCE.

            \(ZnodeImportOptions.discussion)

            Exit code 1: znode not found, refused, or not confirmed.

            EXAMPLES
              roost znode copy /app /staging/app
              roost znode copy /app /test --acl world:anyone:cdrwa --dry-run
            """,
        aliases: ["cp"]
    )

    @Argument(help: "Znode to copy.") var source: ZnodePath
    @Argument(help: "Path of the copy.") var target: ZnodePath
    @OptionGroup var recursion: ImpliedRecursion
    @OptionGroup var importing: ZnodeImportOptions
    @OptionGroup var options: ClientOptions

    func validate() throws {
        try source.validate()
        try target.validate()
        guard source.written != "/", target.written != "/" else {
            throw ValidationError(
                "/ cannot be copied or replaced; check the path for an empty variable, or use "
                    + "roost znode export and import"
            )
        }
    }

    func run(with client: ConsulClient) async throws {
        try AccessListCheck.warn(about: importing.acl)
        let (old, new) = (ByteString(try source.exact), ByteString(try target.exact))
        guard old != new else { throw CommandFailure.usage("the copy needs another path") }
        let server = ZnodeClient(client: client.quiet)
        var znodes = try await SubtreeExport(
            root: old,
            needsLists: importing.acl.isEmpty,
            takesQuotas: !importing.quotas.noQuotas,
            client: server
        ).contents()
        guard !znodes.isEmpty else {
            throw CommandFailure.conditionNotMet("znode \(old) is ephemeral, and cannot be copied")
        }
        for place in znodes.indices {
            znodes[place].path = znodes[place].path.moved(from: old, to: new)
        }
        let plan = ImportPlan(
            znodes: znodes,
            folder: new.znodeParent,
            options: importing,
            client: server
        )
        try await plan.change(titled: "Copy \(old) to \(new)")
            .perform(importing.manner, json: options.json, at: client)
    }
}
