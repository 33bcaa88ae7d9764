import ArgumentParser
import Foundation

/// The policies, roles and identities from which a token or role gets its rules.
struct ACLLinks: Codable {
    var policies: [NamedLink]?
    var roles: [NamedLink]?
    var services: [ServiceIdentity]?
    var nodes: [NodeIdentity]?
    var templates: [TemplatedPolicy]?

    enum CodingKeys: String, CodingKey {
        case policies = "Policies"
        case roles = "Roles"
        case services = "ServiceIdentities"
        case nodes = "NodeIdentities"
        case templates = "TemplatedPolicies"
    }

    /// The links as one cell of a table: the policies, then the others with their kinds.
    var summary: String {
        let kinds: [(prefix: String, links: [String])] = [
            ("", Self.texts(policies)), ("role:", Self.texts(roles)),
            ("service:", Self.texts(services)), ("node:", Self.texts(nodes)),
            ("template:", Self.texts(templates)),
        ]
        let all = kinds.flatMap { kind in kind.links.map { kind.prefix + $0 } }
        return all.isEmpty ? "none" : all.joined(separator: ",")
    }

    var fields: [ACLField] {
        let others: [(label: String, links: [String])] = [
            ("Roles", Self.texts(roles)), ("Services", Self.texts(services)),
            ("Nodes", Self.texts(nodes)), ("Templates", Self.texts(templates)),
        ]
        var fields: [ACLField] = [
            ("Policies", Self.texts(policies).joined(separator: ","))
        ]
        for (label, links) in others where !links.isEmpty {
            fields.append((label, links.joined(separator: " ")))
        }
        return fields
    }

    private static func texts<Link: ACLLink>(_ links: [Link]?) -> [String] {
        (links ?? []).map(\.text)
    }

    /// The options that give these links.
    fileprivate var options: [String] {
        let kinds = [
            ("policy", Self.texts(policies)), ("role", Self.texts(roles)),
            ("service-identity", Self.texts(services)), ("node-identity", Self.texts(nodes)),
            ("templated-policy", Self.texts(templates)),
        ]
        return kinds.flatMap { name, links in links.map { "--\(name)=\(SoughtName.quoted($0))" } }
    }

    mutating func apply(_ change: LinkChange, of given: ACLLinks) throws(CommandFailure) {
        try change.apply(given.policies, to: &policies, kind: "policy")
        try change.apply(given.roles, to: &roles, kind: "role")
        try change.apply(given.services, to: &services, kind: "service identity")
        try change.apply(given.nodes, to: &nodes, kind: "node identity")
        try change.apply(given.templates, to: &templates, kind: "templated policy")
    }
}

/// A token or role without its links.
protocol LinkHolder: Codable {
    static var kind: String { get }
    var id: String { get }
    var modifyIndex: UInt64? { get }
    /// The object's lines in text output, with those of its links among them.
    func fields(with links: [ACLField]) -> [ACLField]
}

/// A token or role with its links. Both parts are encoded in one JSON object.
struct Linked<Own: LinkHolder>: ACLObject {
    var own: Own
    var links: ACLLinks

    init(_ own: Own, links: ACLLinks) {
        self.own = own
        self.links = links
    }

    init(from decoder: any Decoder) throws {
        own = try Own(from: decoder)
        links = try ACLLinks(from: decoder)
    }

    func encode(to encoder: any Encoder) throws {
        try own.encode(to: encoder)
        try links.encode(to: encoder)
    }

    static var kind: String { Own.kind }
    var id: String { own.id }
    var modifyIndex: UInt64? { own.modifyIndex }

    func show() { Self.show(fields: own.fields(with: links.fields)) }
}

/// A `--replace` without links, which takes all rights from a token or role. These have no
/// history, so only the message keeps their links.
struct LinkErasure {
    private let subject: String
    private let undo: String

    /// Returns nil if nothing is erased.
    init?<Own>(of holder: Linked<Own>, by change: LinkChange, _ given: ACLLinks, isAgreed: Bool)
        throws(CommandFailure)
    {
        let old = holder.links.options
        guard change == .replace, given.options.isEmpty, !old.isEmpty else { return nil }
        subject = "all rights of \(Own.kind) \(holder.id)"
        undo = "acl \(Own.kind) update \(holder.id) \(old.joined(separator: " "))"
        if !isAgreed { try Consent.require("Remove \(subject)?") }
    }

    func report() { Loss.report("removed \(subject)", "to undo this", command: undo) }
}

// MARK: One link

protocol ACLLink: Codable, ExpressibleByArgument, Sendable {
    /// The link in the form that its command-line option takes.
    var text: String { get }
    /// Whether this link, as given on the command line, refers to the stored link.
    func names(_ stored: Self) -> Bool
}

extension ACLLink {
    func names(_ stored: Self) -> Bool { text == stored.text }

    /// The parts of NAME or NAME:REST; nil if one is empty.
    fileprivate static func split(_ argument: String) -> (name: String, rest: String?)? {
        let parts = argument.split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
        guard !parts.contains(where: \.isEmpty) else { return nil }
        return (String(parts[0]), parts.count == 2 ? String(parts[1]) : nil)
    }
}

/// A link to a policy or role.
struct NamedLink: ACLLink {
    var id: String?
    var name: String?

    enum CodingKeys: String, CodingKey {
        case id = "ID"
        case name = "Name"
    }

    static let management = NamedLink(argument: "global-management")

    init(argument: String) {
        if UUID(uuidString: argument) == nil { name = argument } else { id = argument.lowercased() }
    }

    var text: String { name ?? id ?? "" }

    func names(_ stored: Self) -> Bool {
        [stored.id, stored.name?.lowercased()].contains(text.lowercased())
    }
}

struct ServiceIdentity: ACLLink {
    var name: String
    var datacenters: [String]?

    enum CodingKeys: String, CodingKey {
        case name = "ServiceName"
        case datacenters = "Datacenters"
    }

    init?(argument: String) {
        guard let parts = Self.split(argument) else { return nil }
        name = parts.name
        datacenters = parts.rest?.components(separatedBy: ",")
    }

    var text: String {
        guard let datacenters, !datacenters.isEmpty else { return name }
        return "\(name):\(datacenters.joined(separator: ","))"
    }
}

struct NodeIdentity: ACLLink {
    var name: String
    var datacenter: String

    enum CodingKeys: String, CodingKey {
        case name = "NodeName"
        case datacenter = "Datacenter"
    }

    init?(argument: String) {
        guard let parts = Self.split(argument), let rest = parts.rest else { return nil }
        name = parts.name
        datacenter = rest
    }

    var text: String { "\(name):\(datacenter)" }
}

struct TemplatedPolicy: ACLLink {
    var template: String
    var variables: [String: String]?
    /// No option sets the datacenters, but an update must keep them.
    var datacenters: [String]?

    enum CodingKeys: String, CodingKey {
        case template = "TemplateName"
        case variables = "TemplateVariables"
        case datacenters = "Datacenters"
    }

    init?(argument: String) {
        guard let parts = Self.split(argument) else { return nil }
        template = parts.name
        variables = parts.rest.map { ["name": $0] }
    }

    var text: String { variables?.values.first.map { "\(template):\($0)" } ?? template }
}

// MARK: Options

/// The links that both tokens and roles have.
struct LinkOptions: ParsableArguments {
    @Option(help: ArgumentHelp("A policy's name or ID. Repeatable.", valueName: "name"))
    var policy: [NamedLink] = []

    @Option(
        help: ArgumentHelp(
            "Allow registering this service, and reading the catalog. Repeatable.",
            valueName: "service[:dc,...]"
        )
    )
    var serviceIdentity: [ServiceIdentity] = []

    @Option(
        help: ArgumentHelp(
            "Allow an agent to register this node. Repeatable.",
            valueName: "node:dc"
        )
    )
    var nodeIdentity: [NodeIdentity] = []

    @Option(
        help: ArgumentHelp(
            "Such as builtin/dns or builtin/service:web. Repeatable.",
            valueName: "template[:name]"
        )
    )
    var templatedPolicy: [TemplatedPolicy] = []

    /// The links that the options give. A kind without any is nil, so that it is not sent to an
    /// older server that may not know it.
    func links(roles: [NamedLink] = []) -> ACLLinks {
        ACLLinks(
            policies: policy.isEmpty ? nil : policy,
            roles: roles.isEmpty ? nil : roles,
            services: serviceIdentity.isEmpty ? nil : serviceIdentity,
            nodes: nodeIdentity.isEmpty ? nil : nodeIdentity,
            templates: templatedPolicy.isEmpty ? nil : templatedPolicy
        )
    }
}

/// What an update does with the links on its command line.
enum LinkChange: EnumerableFlag {
    case add, remove, replace

    static func help(for value: LinkChange) -> ArgumentHelp? {
        switch value {
        case .add: "Add the given policies, roles and identities."
        case .remove: "Remove the given ones."
        case .replace: "Keep only the given ones."
        }
    }

    fileprivate func apply<Link: ACLLink>(
        _ given: [Link]?,
        to stored: inout [Link]?,
        kind: String
    ) throws(CommandFailure) {
        let before = stored ?? []
        var after = self == .replace ? [] : before
        for link in given ?? [] {
            let existing = before.filter(link.names)
            after.removeAll(where: link.names)
            if self != .remove {
                after += existing.isEmpty ? [link] : existing
            } else if existing.isEmpty {
                // A misspelled name is an error, or the user would think that the right was
                // removed.
                throw .conditionNotMet("\(kind) '\(link.text)' is not linked; nothing was changed")
            }
        }
        stored = after.isEmpty ? nil : after
    }
}
