import ArgumentParser
import Bytes
import Foundation
import LogCommands
import RoostClient

struct TokenCommands: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "token",
        abstract: "Create, list, read, update, clone and delete tokens.",
        discussion: """
            EXAMPLES
              roost acl token create --description ci --policy deploy
              roost acl token read self
            """,
        subcommands: [
            TokenCreate.self, TokenList.self, TokenRead.self, TokenUpdate.self, TokenClone.self,
            TokenDelete.self,
        ]
    )
}

typealias TokenDescription = Linked<TokenFields>

struct TokenFields: LinkHolder {
    var accessor = ""
    /// The token's secret, which lists leave out.
    var secret: String?
    var description: String?
    var isLocal: Bool?
    var authMethod: String?
    /// The token's `ExpirationTTL`. It is sent to create a token, and responses do not have it.
    var lifetime: String?
    var expirationTime: String?
    var createTime: String?
    var createIndex: UInt64?
    var modifyIndex: UInt64?

    enum CodingKeys: String, CodingKey {
        case accessor = "AccessorID"
        case secret = "SecretID"
        case description = "Description"
        case isLocal = "Local"
        case authMethod = "AuthMethod"
        case lifetime = "ExpirationTTL"
        case expirationTime = "ExpirationTime"
        case createTime = "CreateTime"
        case createIndex = "CreateIndex"
        case modifyIndex = "ModifyIndex"
    }

    static let kind = "token"

    var id: String { accessor }

    func fields(with links: [ACLField]) -> [ACLField] {
        let first: [ACLField] = [
            ("AccessorID", accessor), ("SecretID", secret), ("Description", description ?? ""),
        ]
        let last: [ACLField] = [
            ("Create Time", createTime ?? ""), ("Expires", expirationTime),
            ("Auth Method", authMethod),
        ]
        return first + links + last
    }
}

/// An accessor ID, or the word `anonymous`.
struct AccessorArgument: ExpressibleByArgument {
    let id: String

    init(argument: String) {
        id = argument == "anonymous" ? TokenDefinition.anonymous.text : argument
    }

    fileprivate var path: String { "/v1/acl/token/" + APIRequest.escaped(id) }

    fileprivate func read(with client: ConsulClient) async throws -> TokenDescription {
        try await client.decoded(.get, path, what: "reading token \(id)")
    }
}

/// Options of the commands that print a token with its secret.
struct SecretOptions: ParsableArguments {
    @Flag(help: "Print only the secret, as --token-file reads it.") var secretOnly = false
    @OptionGroup var client: ClientOptions

    func validate() throws {
        if secretOnly, client.json { throw ValidationError("give --secret-only or --json") }
    }

    /// Prints the token that the body returns.
    func show(_ body: (ConsulClient) async throws -> TokenDescription) async throws {
        try await client.perform { server in
            let token = try await body(server)
            guard secretOnly else { return try token.show(asJSON: client.json) }
            guard let secret = token.own.secret, secret != "<hidden>" else {
                throw CommandFailure.conditionNotMet("secrets are shown only with acl:write")
            }
            Terminal.line(secret)
        }
    }
}

struct TokenBootstrap: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "bootstrap",
        abstract: "Create the first management token; works once per cluster.",
        discussion: """
            Needs no token. If all management tokens are lost, write the index from the error into \
            the file acl-bootstrap-reset in a node's data directory and retry on that node.

            EXAMPLES
              roost acl bootstrap
              roost acl bootstrap --secret-only > admin.token
            """
    )

    @OptionGroup var options: SecretOptions

    func run() async throws {
        try await options.show { client in
            try await client.decoded(.put, "/v1/acl/bootstrap", what: "bootstrapping ACLs")
        }
    }
}

struct TokenCreate: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create",
        abstract: "Create a token and print it with its secret.",
        discussion: """
            A token without policies, roles or identities may do only what the default policy \
            allows.

            EXAMPLES
              roost acl token create --description ci --management
              roost acl token create --role web --expires-after 8h
              roost acl token create --node-identity m1:dc1 --secret-only > m1.token
            """
    )

    @Option(help: "Description.") var description = ""
    @Flag(help: "Allow everything: link the policy global-management.") var management = false
    @Option(help: ArgumentHelp("A role's name or ID. Repeatable.", valueName: "name"))
    var role: [NamedLink] = []
    @OptionGroup var given: LinkOptions
    @Option(help: ArgumentHelp("Such as 30m or 8h; default: never.", valueName: "duration"))
    var expiresAfter: String?
    @OptionGroup var options: SecretOptions

    func validate() throws {
        // The server would take a duration of 0 for "never".
        guard let expiresAfter, !expiresAfter.contains(where: { ("1"..."9").contains($0) }) else {
            return
        }
        throw ValidationError("--expires-after needs a duration above 0, such as 30m or 8h")
    }

    func run() async throws {
        try await options.show { client in
            var links = given.links(roles: role)
            if management { links.policies = [.management] + given.policy }
            let lifetime = expiresAfter.map(DurationArgument.forServer)
            let fields = TokenFields(description: description, lifetime: lifetime)
            return try await client.put(Linked(fields, links: links), what: "creating a token")
        }
    }
}

struct TokenList: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "list",
        abstract: "List tokens without their secrets.",
        discussion: """
            EXAMPLES
              roost acl token list --json
            """,
        aliases: ["ls"]
    )

    @OptionGroup var options: ReadOptions

    func run(with client: ConsulClient) async throws {
        var tokens: [TokenDescription] =
            try await client.decoded(.get, "/v1/acl/tokens", what: "listing tokens")
        for offset in tokens.indices { tokens[offset].own.secret = nil }
        if options.json { return try tokens.forEach { try Terminal.json($0) } }
        let showsExpiry = tokens.contains { $0.own.expirationTime != nil }
        func row(_ first: [String], expiry: String, _ last: String) -> [String] {
            first + (showsExpiry ? [expiry, last] : [last])
        }
        Terminal.table(
            row(["ACCESSOR", "POLICIES", "CREATED"], expiry: "EXPIRES", "DESCRIPTION"),
            tokens.map { token in
                row(
                    [token.own.accessor, token.links.summary, token.own.createTime ?? ""],
                    expiry: token.own.expirationTime ?? "never",
                    token.own.description ?? ""
                )
            }
        )
    }
}

struct TokenRead: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "read",
        abstract: "Print a token with its secret.",
        discussion: """
            EXAMPLES
              roost acl token read self
            """
    )

    @Argument(help: "Accessor ID, anonymous, or self for the token in use.")
    var accessor: AccessorArgument
    @Flag(help: ReadOptions.staleHelp) var stale = false
    @OptionGroup var options: SecretOptions

    func run() async throws {
        try await options.show { client in
            var client = client
            client.endpoint.readsStale = stale
            return try await accessor.read(with: client)
        }
    }
}

struct TokenUpdate: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "update",
        abstract: "Change a token's policies, roles, identities or description.",
        discussion: """
            Its secret and expiry cannot be changed.

            EXAMPLES
              roost acl token update 7a6b1d2e-0c3f-4f5a-8b9c-1d2e3f4a5b6c --role web
              roost acl token update anonymous --remove --policy open
            """
    )

    @Argument(help: "Accessor ID, anonymous, or self for the token in use.")
    var accessor: AccessorArgument
    @Option(help: "Description.") var description: String?
    @Flag var change = LinkChange.add
    @Flag(name: [.short, .long], help: "Do not ask before --replace removes all rights.")
    var yes = false
    @Option(help: ArgumentHelp("A role's name or ID. Repeatable.", valueName: "name"))
    var role: [NamedLink] = []
    @OptionGroup var given: LinkOptions
    @OptionGroup var options: ClientOptions

    func run(with client: ConsulClient) async throws {
        let (found, links) = (try await accessor.read(with: client), given.links(roles: role))
        let erasure = try LinkErasure(of: found, by: change, links, isAgreed: yes)
        var token = try await client.update(found, what: "updating token \(found.id)") { token in
            token.own.secret = nil
            token.own.description = description ?? token.own.description
            try token.links.apply(change, of: links)
        }
        token.own.secret = nil
        try token.show(asJSON: options.json)
        erasure?.report()
    }
}

struct TokenClone: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "clone",
        abstract: "Create a token with the same rights and expiry as another.",
        discussion: """
            EXAMPLES
              roost acl token clone 7a6b1d2e-0c3f-4f5a-8b9c-1d2e3f4a5b6c
            """
    )

    @Argument(help: "Accessor ID, or self for the token in use.") var accessor: AccessorArgument
    @Option(help: "Description; default: that of the original.") var description = ""
    @OptionGroup var options: SecretOptions

    func run() async throws {
        try await options.show { client in
            let id = try await accessor.read(with: client).own.accessor
            let path = AccessorArgument(argument: id).path + "/clone"
            let body = try JSONEncoder().encode(["Description": description])
            return try await client.decoded(.put, path, body: body, what: "cloning token \(id)")
        }
    }
}

struct TokenDelete: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "delete",
        abstract: "Delete a token.",
        discussion: """
            EXAMPLES
              roost acl token delete 7a6b1d2e-0c3f-4f5a-8b9c-1d2e3f4a5b6c
            """,
        aliases: ["rm"]
    )

    @Argument(help: "Accessor ID.") var accessor: String
    @OptionGroup var options: ClientOptions

    func run(with client: ConsulClient) async throws {
        try await client.delete(TokenDescription.self, id: accessor)
    }
}
