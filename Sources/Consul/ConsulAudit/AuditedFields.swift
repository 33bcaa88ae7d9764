import Bytes
import ConsulProtocol
import HTTP
import JSON

/// The parts of requests and responses that name something, and hold no secret.
enum AuditedFields {
    /// A detail's name, and the paths of the JSON members that may have it; the first one wins.
    private typealias Fields = [String: [String]]

    private static let parameterNames = [
        "cas", "acquire", "release", "recurse", "keys", "enable", "prune", "node", "member",
        "level", "version", "parents", "sequential", "key", "prefix", "service", "znode",
    ]

    /// Others below /v1/acl/ take a token's secret, or are given one by mistake.
    private static let namingACLRoutes = [
        "/v1/acl/policy/", "/v1/acl/role/", "/v1/acl/auth-method/", "/v1/acl/binding-rule/",
        "/v1/acl/templated-policy/",
    ]

    private static func requestFields(of route: String) -> Fields {
        switch route {
        case "/v1/catalog/register":
            [
                "node": ["node"], "service": ["service.id", "service.service"],
                "check": ["check.checkid", "check.name"], "checks": ["checks.checkid"],
            ]
        case "/v1/catalog/deregister":
            ["node": ["node"], "service": ["serviceid"], "check": ["checkid"]]
        case "/v1/agent/service/register": ["service": ["id", "name"], "name": ["name"]]
        case "/v1/agent/check/register":
            ["check": ["id", "checkid", "name"], "service": ["serviceid", "service_id"]]
        case "/v1/session/create": ["node": ["node"], "name": ["name"]]
        case "/v1/acl/login": ["method": ["authmethod"]]
        case "/v1/acl/binding-rule", "/v1/acl/binding-rule/":
            ["method": ["authmethod"], "name": ["bindname"]]
        case "/v1/acl/policy", "/v1/acl/policy/", "/v1/acl/role", "/v1/acl/role/",
            "/v1/acl/auth-method", "/v1/acl/auth-method/":
            ["name": ["name"]]
        default: [:]
        }
    }

    /// A token's "ID" is its secret.
    private static func responseFields(of route: String) -> Fields {
        let grants: Fields = [
            "policies": ["policies.name"], "roles": ["roles.name"],
            "serviceIdentities": ["serviceidentities.servicename"],
            "nodeIdentities": ["nodeidentities.nodename"],
            "templatedPolicies": ["templatedpolicies.templatename"],
        ]
        return switch route {
        case "/v1/session/create", "/v1/acl/policy", "/v1/acl/binding-rule": ["id": ["id"]]
        case "/v1/roost/znode": ["path": ["path"]]
        case "/v1/acl/role", "/v1/acl/role/": grants.merging(["id": ["id"]]) { $1 }
        case "/v1/acl/token", "/v1/acl/token/", "/v1/acl/bootstrap", "/v1/acl/login":
            grants.merging(["accessor": ["accessorid"]]) { $1 }
        default: [:]
        }
    }

    static func readsBody(of route: String) -> Bool {
        route == "/v1/txn" || !requestFields(of: route).isEmpty
    }

    static func object(suffix: [UInt8], of route: String) -> ByteString? {
        let isShown: Bool
        if route.hasPrefix("/v1/acl/") {
            isShown = namingACLRoutes.contains { route.hasPrefix($0) }
        } else if route == "/v1/agent/token/" {
            // The name of a kind, unless the token was put in its place.
            let letters = UInt8(ascii: "a")...UInt8(ascii: "z")
            isShown = suffix.allSatisfy { letters.contains($0) || $0 == UInt8(ascii: "_") }
        } else {
            isShown = route.hasPrefix("/v1/")
        }
        return isShown && !suffix.isEmpty ? ByteString(suffix) : nil
    }

    static func details(
        of route: String,
        parameters: QueryParameters,
        body: [UInt8],
        response: [UInt8]
    ) -> [String: String] {
        var details: [String: String] = [:]
        for name in parameterNames where parameters.has(name) {
            // A script that appends "?token=" to a query makes it a part of the last value.
            let value = parameters.first(name).utf8.prefix { $0 != UInt8(ascii: "?") }
            details[name] = String(decoding: value, as: UTF8.self)
        }
        if !body.isEmpty { add(requestFields(of: route), in: body, to: &details) }
        if !response.isEmpty { add(responseFields(of: route), in: response, to: &details) }
        return details
    }

    private static func add(_ fields: Fields, in bytes: [UInt8], to details: inout [String: String])
    {
        guard !fields.isEmpty, let json = parse(bytes) else { return }
        for (name, paths) in fields {
            let found = paths.map { texts(at: $0.split(separator: ".")[...], in: json) }
            if let texts = found.first(where: { !$0.isEmpty }) {
                details[name] = texts.joined(separator: ",")
            }
        }
    }

    static func parse(_ bytes: [UInt8]) -> JSONValue? {
        try? JSONParser.parse(bytes.rawSpan, depthMax: ConsulLimits().jsonDepthMax)
    }

    /// All of a member that is repeated, so that none hides the one that counts.
    private static func texts(at path: ArraySlice<Substring>, in json: JSONValue) -> [String] {
        switch json {
        case .string(let text) where path.isEmpty && !text.bytes.isEmpty: return [text.text]
        case .array(let elements): return elements.flatMap { texts(at: path, in: $0) }
        case .object(let members):
            guard let name = path.first else { return [] }
            return members.filter { $0.name.lowercased() == name }
                .flatMap { texts(at: path.dropFirst(), in: $0.value) }
        default: return []
        }
    }
}
