import ArgumentParser
import RoostClient

struct RoleCommands: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "role",
        abstract: "Create, list, read, update and delete roles.",
        discussion: """
            A role is a named set of policies and identities, for tokens to share.

            EXAMPLES
              roost acl role create web --policy app --service-identity web
              roost acl token create --role web
            """,
        subcommands: [
            RoleCreate.self, RoleList.self, RoleRead.self, RoleUpdate.self, RoleDelete.self,
        ]
    )
}

typealias RoleDescription = Linked<RoleFields>

struct RoleFields: LinkHolder {
    var id = ""
    var name: String
    var description: String?
    var createIndex: UInt64?
    var modifyIndex: UInt64?

    enum CodingKeys: String, CodingKey {
        case id = "ID"
        case name = "Name"
        case description = "Description"
        case createIndex = "CreateIndex"
        case modifyIndex = "ModifyIndex"
    }

    static let kind = "role"

    func fields(with links: [ACLField]) -> [ACLField] {
        let own: [ACLField] = [("ID", id), ("Name", name), ("Description", description ?? "")]
        return own + links
    }
}

struct RoleCreate: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "create",
        abstract: "Create a role.",
        discussion: """
            EXAMPLES
              roost acl role create web --policy app --service-identity web
            """
    )

    @Argument(help: "Letters, digits, - and _.") var name: String
    @Option(help: "Description.") var description = ""
    @OptionGroup var given: LinkOptions
    @OptionGroup var options: ClientOptions

    func run(with client: ConsulClient) async throws {
        let role = Linked(
            RoleFields(name: name, description: description),
            links: given.links()
        )
        try await client.put(role, what: "creating role '\(name)'").show(asJSON: options.json)
    }
}

struct RoleList: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List roles.",
        discussion: """
            EXAMPLES
              roost acl role list --json
            """,
        aliases: ["ls"]
    )

    @OptionGroup var options: ReadOptions

    func run(with client: ConsulClient) async throws {
        var roles: [RoleDescription] =
            try await client.decoded(.get, "/v1/acl/roles", what: "listing roles")
        roles.sort { $0.own.name < $1.own.name }
        if options.json { return try roles.forEach { try Terminal.json($0) } }
        Terminal.table(
            ["NAME", "ID", "POLICIES", "DESCRIPTION"],
            roles.map { [$0.own.name, $0.own.id, $0.links.summary, $0.own.description ?? ""] }
        )
    }
}

struct RoleRead: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "read",
        abstract: "Print a role.",
        discussion: """
            EXAMPLES
              roost acl role read web
            """
    )

    @Argument(help: "Name or ID.") var role: String
    @OptionGroup var options: ReadOptions

    func run(with client: ConsulClient) async throws {
        try await client.find(RoleDescription.self, role).show(asJSON: options.json)
    }
}

struct RoleUpdate: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "update",
        abstract: "Change the given fields of a role.",
        discussion: """
            EXAMPLES
              roost acl role update web --policy cache
              roost acl role update web --remove --policy app
              roost acl role update web --replace --service-identity web
            """
    )

    @Argument(help: "Name or ID.") var role: String
    @Option(help: "New name.") var name: String?
    @Option(help: "Description.") var description: String?
    @Flag var change = LinkChange.add
    @Flag(name: [.short, .long], help: "Do not ask before --replace removes all rights.")
    var yes = false
    @OptionGroup var given: LinkOptions
    @OptionGroup var options: ClientOptions

    func run(with client: ConsulClient) async throws {
        let found = try await client.find(RoleDescription.self, role)
        let erasure = try LinkErasure(of: found, by: change, given.links(), isAgreed: yes)
        let stored = try await client.update(found, what: "updating role '\(role)'") { changed in
            changed.own.name = name ?? changed.own.name
            changed.own.description = description ?? changed.own.description
            try changed.links.apply(change, of: given.links())
        }
        try stored.show(asJSON: options.json)
        erasure?.report()
    }
}

struct RoleDelete: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete",
        abstract: "Delete a role; tokens lose its rules.",
        discussion: """
            EXAMPLES
              roost acl role delete web
            """,
        aliases: ["rm"]
    )

    @Argument(help: "Name or ID.") var role: String
    @OptionGroup var options: ClientOptions

    func run(with client: ConsulClient) async throws {
        let found = try await client.find(RoleDescription.self, role)
        try await client.delete(RoleDescription.self, id: found.own.id)
    }
}
