import ArgumentParser
import Bytes
import ConsulProtocol
import Foundation
import RoostClient
import TextFormats

struct PolicyCommands: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "policy",
        abstract: "Create, list, read, update and delete policies.",
        discussion: """
            A policy is a named list of rules, in HCL or JSON.

            EXAMPLES
              roost acl policy create app --rules @app.hcl
              roost acl policy read app
            """,
        subcommands: [
            PolicyCreate.self, PolicyList.self, PolicyRead.self, PolicyUpdate.self,
            PolicyDelete.self,
        ]
    )
}

struct PolicyDescription: ACLObject {
    var id = ""
    var name: String
    var description: String?
    /// The policy's rules, which lists leave out.
    var rules: String?
    var datacenters: [String]?
    var createIndex: UInt64?
    var modifyIndex: UInt64?

    enum CodingKeys: String, CodingKey {
        case id = "ID"
        case name = "Name"
        case description = "Description"
        case rules = "Rules"
        case datacenters = "Datacenters"
        case createIndex = "CreateIndex"
        case modifyIndex = "ModifyIndex"
    }

    static let kind = "policy"

    fileprivate var scope: String {
        guard let datacenters, !datacenters.isEmpty else { return "all" }
        return datacenters.joined(separator: ",")
    }

    /// The arguments of `roost` that create this policy.
    fileprivate var creation: String {
        var words = ["acl policy create", SoughtName.quoted(name), "--force"]
        if let description, !description.isEmpty {
            words.append("--description=\(SoughtName.quoted(lines: description))")
        }
        words += (datacenters ?? []).map { "--datacenter=\(SoughtName.quoted($0))" }
        words.append("--rules \(SoughtName.quoted(lines: rules ?? ""))")
        return words.joined(separator: " ")
    }

    func show() {
        Self.show(fields: [
            ("ID", id), ("Name", name), ("Description", description ?? ""), ("Datacenters", scope),
        ])
        Terminal.line("Rules:")
        let text = (rules ?? "").replacing("\r\n", with: "\n").trimmingCharacters(in: .newlines)
        Terminal.paintedLine(PrintableText.escapingLines(text))
    }
}

/// The value of --rules.
struct RulesArgument: ExpressibleByArgument {
    private let argument: String

    static var help: ArgumentHelp {
        "The rules in HCL or JSON; @FILE reads a file, - standard input."
    }

    init(argument: String) { self.argument = argument }

    /// The file to read the rules from; nil if the argument is the rules' text.
    private var file: String? {
        if argument == "-" { return "stdin" }
        return argument.hasPrefix("@") ? String(argument.dropFirst()) : nil
    }

    /// Where the rules come from, for error messages that name a line of them.
    var origin: String { file.map { " from \($0)" } ?? "" }

    static var forceHelp: ArgumentHelp { "Store rules that seem mistaken, such as unknown ones." }

    /// Refuses a rule that does not do what it seems to: a misspelled `deny` would deny nothing.
    func text(isForced: Bool) throws(CommandFailure) -> String {
        let text = try read()
        // Errors are left to the server, whose version decides what is valid.
        guard !isForced, let parsed = try? PolicyParser(ByteString(text)) else { return text }
        // Consul's servers would store it.
        if let mistake = parsed.misplacement { throw .usage("\(mistake). Nothing was changed") }
        if let warning = parsed.warning {
            throw .usage("\(warning); nothing was changed. If you mean this rule, add --force")
        }
        return text
    }

    private func read() throws(CommandFailure) -> String {
        guard let file else {
            guard FileManager.default.fileExists(atPath: argument) else { return argument }
            throw .file(path: argument, reason: "to read this file, write --rules @\(argument)")
        }
        guard let text = FileText.decode(Array(try ValueSource.bytes(of: argument))) else {
            throw .file(path: file, reason: "not text in UTF-8 or UTF-16")
        }
        // Empty input may come from a failed command in a pipe, and must not erase the rules.
        guard !text.allSatisfy(\.isWhitespace) else {
            throw .file(path: file, reason: "empty; for a policy without rules, write --rules ''")
        }
        return text
    }
}

extension PolicyDescription {
    /// An empty name matches no datacenter, and so would switch the policy off.
    fileprivate static func validate(datacenters: [String]) throws {
        guard datacenters.contains("") else { return }
        throw ValidationError("--datacenter is empty; check it for an empty variable")
    }
}

struct PolicyCreate: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "create",
        abstract: "Create a policy.",
        discussion: """
            EXAMPLES
              roost acl policy create app --rules @app.hcl
              roost acl policy create app --rules - < app.json
              roost acl policy create ops --rules 'operator = "read"' --datacenter dc1
            """
    )

    @Argument(help: "Letters, digits, - and _.") var name: String
    @Option(help: RulesArgument.help) var rules: RulesArgument
    @Flag(help: RulesArgument.forceHelp) var force = false
    @Option(help: "Description.") var description = ""
    @Option(help: "Apply only in this datacenter. Repeatable.") var datacenter: [String] = []
    @OptionGroup var options: ClientOptions

    func validate() throws { try PolicyDescription.validate(datacenters: datacenter) }

    func run(with client: ConsulClient) async throws {
        let policy = PolicyDescription(
            name: name,
            description: description,
            rules: try rules.text(isForced: force),
            datacenters: datacenter
        )
        try await client.put(policy, what: "creating policy '\(name)'\(rules.origin)")
            .show(asJSON: options.json)
    }
}

struct PolicyList: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List policies without their rules.",
        discussion: """
            EXAMPLES
              roost acl policy list --json
            """,
        aliases: ["ls"]
    )

    @OptionGroup var options: ReadOptions

    func run(with client: ConsulClient) async throws {
        var policies: [PolicyDescription] =
            try await client.decoded(.get, "/v1/acl/policies", what: "listing policies")
        policies.sort { $0.name < $1.name }
        if options.json { return try policies.forEach { try Terminal.json($0) } }
        Terminal.table(
            ["NAME", "ID", "DATACENTERS", "DESCRIPTION"],
            policies.map { [$0.name, $0.id, $0.scope, $0.description ?? ""] }
        )
    }
}

struct PolicyRead: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "read",
        abstract: "Print a policy with its rules.",
        discussion: """
            EXAMPLES
              roost acl policy read app
              roost acl policy read app --rules-only > app.hcl
            """
    )

    @Argument(help: "Name or ID.") var policy: String
    @Flag(help: "Print only the rules, as they are stored.") var rulesOnly = false
    @OptionGroup var options: ReadOptions

    func validate() throws {
        if rulesOnly, options.json { throw ValidationError("give --rules-only or --json") }
    }

    func run(with client: ConsulClient) async throws {
        let found = try await client.find(PolicyDescription.self, policy)
        if rulesOnly { return Terminal.value(Data((found.rules ?? "").utf8)) }
        try found.show(asJSON: options.json)
    }
}

struct PolicyUpdate: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "update",
        abstract: "Change the given fields of a policy.",
        discussion: """
            EXAMPLES
              roost acl policy update app --rules @app.hcl
              roost acl policy update app --name shop
            """
    )

    @Argument(help: "Name or ID.") var policy: String
    @Option(help: RulesArgument.help) var rules: RulesArgument?
    @Flag(help: RulesArgument.forceHelp) var force = false
    @Option(help: "New name.") var name: String?
    @Option(help: "Description.") var description: String?
    @Option(help: "Apply only in this datacenter. Repeatable.") var datacenter: [String] = []
    @Flag(help: "Apply in every datacenter.") var allDatacenters = false
    @Flag(name: [.short, .long], help: "Do not ask before all rules are erased.") var yes = false
    @OptionGroup var options: ClientOptions

    func validate() throws {
        try PolicyDescription.validate(datacenters: datacenter)
        if allDatacenters, !datacenter.isEmpty {
            throw ValidationError("give --datacenter or --all-datacenters")
        }
    }

    func run(with client: ConsulClient) async throws {
        let text = try rules?.text(isForced: force)
        let found = try await client.find(PolicyDescription.self, policy)
        let erasure = PolicyErasure(
            ofPolicy: found.id,
            named: found.name,
            from: PolicyErasure.Fields(rules: found.rules),
            to: PolicyErasure.Fields(rules: text)
        )
        if erasure != nil, !yes {
            try Consent.require("Erase all rules of policy '\(found.name)'?")
        }
        let what = "updating policy '\(policy)'\(rules?.origin ?? "")"
        let stored = try await client.update(found, what: what) { changed in
            changed.rules = text ?? changed.rules
            changed.name = name ?? changed.name
            changed.description = description ?? changed.description
            if allDatacenters || !datacenter.isEmpty { changed.datacenters = datacenter }
        }
        try stored.show(asJSON: options.json)
        erasure?.report()
    }
}

struct PolicyDelete: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete",
        abstract: "Delete a policy; tokens and roles lose its rules.",
        discussion: """
            Policies have no history, so the command that creates it again is printed to standard \
            error. Tokens and roles must then link it again.

            EXAMPLES
              roost acl policy delete app
            """,
        aliases: ["rm"]
    )

    @Argument(help: "Name or ID.") var policy: String
    @OptionGroup var options: ClientOptions

    func run(with client: ConsulClient) async throws {
        let found = try await client.find(PolicyDescription.self, policy)
        try await client.delete(PolicyDescription.self, id: found.id)
        Loss.report(
            "deleted policy '\(found.name)'",
            "to create it again, without its links from tokens and roles",
            command: found.creation
        )
    }
}
