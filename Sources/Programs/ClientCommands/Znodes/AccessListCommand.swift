import ArgumentParser
import Bytes
import RoostClient

struct AccessListCommand: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "set-acl",
        abstract: "Replace the access list of a znode.",
        discussion: """
            Shows the difference, and prints the command that undoes it. You must be allowed to \
            read and administer each znode. The entry auth::cdrwa stands for the users of \
            --auth-file. The ID of a digest entry is USER:HASH, never the password.

            It needs --yes, or your answer at a terminal, if the new list may lock you out, if \
            the server keeps no history, and for all znodes below /.

            Exit code 1: znode not found, refused, or not confirmed.

            EXAMPLES
              roost znode set-acl /app/secret --acl auth::cdrwa --auth-file app.auth
              roost znode set-acl /app -R --acl world:anyone:r --acl ip:10.0.0.7:cdrwa
            """,
        aliases: ["setAcl"]
    )

    @Argument(help: "Znode.") var path: ZnodePath
    @Option(
        help: .init("Entry of the new list; repeatable.", valueName: "scheme:id:cdrwa"),
        transform: AccessListCheck.entry
    )
    var acl: [ZnodeAccess]
    @Flag(name: .recursive, help: "Also of all znodes below it.") var recursive = false
    @OptionGroup var manner: SubtreeChangeOptions
    @OptionGroup var options: ClientOptions

    func validate() throws { try path.validate() }

    func run(with client: ConsulClient) async throws {
        try AccessListCheck.warn(about: acl)
        let (root, server) = (try path.exact, ZnodeClient(client: client))
        let isEverything = recursive && root == "/"
        var change = SubtreeChange(title: "Set the access list of \(root)")
        func add(_ znode: ListedZnode) throws {
            if isEverything, znode.path.isInSubtree(ZnodeContent.ownRoot) { return }
            guard let present = znode.record else {
                throw ZnodeClient.lacks("read", at: znode.path)
            }
            guard znode.allowed.contains("a") else {
                throw ZnodeClient.lacks("change the access list of", at: znode.path)
            }
            var wanted = ZnodeContent(present)
            guard wanted.acl != acl else { return }
            wanted.acl = acl
            change.steps.append(.init(wanted: wanted, present: present, setsData: false))
        }
        try await server.walk(from: root, withData: false, isRecursive: recursive, add)
        // Children come first, so that a repetition after a failure can still list them.
        change.steps.reverse()
        if isEverything { change.warnings.append("this replaces the access lists of ALL znodes") }
        if manner.dryRun { try await change.rehearse(at: client) }
        if await !keepsAccess(after: change, at: client) {
            change.mayUndo = false
            change.warnings.append(
                "you may lock yourself out: no entry that is known to be yours allows both r and "
                    + "a, which an undo needs unless you have a management token"
            )
        }
        try await change.perform(manner, json: options.json, at: client)
    }

    /// Only the server knows the client's address, certificate and token.
    private func keepsAccess(after change: SubtreeChange, at client: ConsulClient) async -> Bool {
        if AccessListCheck.grants("ra", by: acl, to: client.endpoint.znodeAuth) { return true }
        let sample = SubtreeChange(title: change.title, steps: Array(change.steps.prefix(1)))
        let letters = (try? await sample.rehearse(at: client.quiet))?[acl.text] ?? ""
        return letters.contains("r") && letters.contains("a")
    }
}
