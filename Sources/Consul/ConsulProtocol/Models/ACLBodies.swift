public import Bytes
public import ConsulACL
public import LogCommands
public import TextFormats

/// The body of a PUT below /v1/acl/policy.
public struct PolicyBody: Equatable, Sendable {
    /// The policy without `rules`, which are parsed from `text` later.
    public var policy = PolicyDefinition(id: "", name: "")

    public init(json: JSONValue) throws(DecodeError) {
        try GoDecode.limit(valuesOf: json)
        for member in try GoDecode.members(of: json, type: ACLFields.goType) {
            let (value, field) = (member.value, ".\(member.name)")
            switch GoDecode.folded(member.name) {
            case "id": policy.id = try GoDecode.text(value, field) ?? ""
            case "name": policy.name = try GoDecode.text(value, field) ?? ""
            case "description": policy.description = try GoDecode.text(value, field) ?? ""
            case "rules": policy.text = try GoDecode.text(value, field) ?? ""
            case "datacenters": policy.datacenters = try GoDecode.texts(value, field) ?? []
            default: try ACLFields.passOver(member)
            }
        }
    }

    /// Why the name is invalid, or nil if it is valid. One slash is allowed, as in later versions
    /// of Consul.
    public var nameError: String? {
        let name = policy.name.bytes
        if name.isEmpty { return "Invalid Policy: no Name is set" }
        let isOwnName = PolicyDefinition.builtins.contains {
            $0.id == policy.id && $0.name == policy.name
        }
        if !isOwnName, name.starts(with: "/".utf8) || name.starts(with: "builtin/".utf8) {
            return "Invalid Policy: invalid Name. Names cannot be prefixed with '/' or 'builtin/'"
        }
        let isValid = BindType.policy.isValid(name: policy.name)
        return isValid ? nil : "Invalid Policy: invalid Name. \(ACLFields.nameAdvice)"
    }
}

/// The body of a PUT below /v1/acl/role.
public struct RoleBody: Equatable, Sendable {
    public var id: ByteString = ""
    public var name: ByteString = ""
    public var description: ByteString = ""
    public var links = LinksBody()

    public init(json: JSONValue) throws(DecodeError) {
        try GoDecode.limit(valuesOf: json)
        for member in try GoDecode.members(of: json, type: ACLFields.goType) {
            let (value, field) = (member.value, ".\(member.name)")
            switch GoDecode.folded(member.name) {
            case "id": id = try GoDecode.text(value, field) ?? ""
            case "name": name = try GoDecode.text(value, field) ?? ""
            case "description": description = try GoDecode.text(value, field) ?? ""
            default: if try !links.read(member, of: "Role") { try ACLFields.passOver(member) }
            }
        }
    }

    /// Why the name is invalid, or nil if it is valid.
    public var nameError: String? {
        if name.bytes.isEmpty { return "Invalid Role: no Name is set" }
        let isValid = BindType.role.isValid(name: name)
        return isValid ? nil : "Invalid Role: invalid Name. \(ACLFields.nameAdvice)"
    }
}

/// The body of /v1/acl/templated-policy/preview/, and a templated policy's `TemplateVariables`.
public struct TemplateVariables: Equatable, Sendable {
    public var name: ByteString = ""

    public init(json: JSONValue) throws(DecodeError) {
        for member in try GoDecode.members(of: json, type: "structs.ACLTemplatedPolicyVariables") {
            guard GoDecode.folded(member.name) == "name" else {
                throw GoDecode.unknown(member.name)
            }
            name = try GoDecode.text(member.value, "ACLTemplatedPolicyVariables.name") ?? ""
        }
    }

    /// Why the template cannot be filled with this name; nil if it can.
    public static func error(ofName name: ByteString, in template: PolicyTemplate) -> String? {
        guard template.needsName, !template.isValid(name: name) else { return nil }
        let reason =
            name.bytes.isEmpty
            ? "name is required"
            : "\(Strconv.quoted(name: name)) is an invalid name. Only lowercase alphanumeric "
                + "characters, '-' and '_' are allowed"
        return "validation error for templated policy \"\(template.rawValue)\": \(reason)"
    }
}

/// An element of the body of /v1/internal/acl/authorize.
public struct AuthorizationRequest: Equatable, Sendable {
    public var resource: ByteString = ""
    public var segment: ByteString = ""
    public var access: ByteString = ""

    public static func list(json: JSONValue) throws(DecodeError) -> [AuthorizationRequest] {
        let type = "structs.ACLAuthorizationRequest"
        if json == .null { return [] }
        guard case .array(let elements) = json else {
            throw GoDecode.mismatch(json, type: "[]\(type)")
        }
        try GoDecode.limit(valuesOf: json)
        var requests: [AuthorizationRequest] = []
        for element in elements {
            var request = AuthorizationRequest()
            for member in try GoDecode.members(of: element, type: type) {
                let (value, field) = (member.value, "ACLAuthorizationRequest.\(member.name)")
                switch GoDecode.folded(member.name) {
                case "resource": request.resource = try GoDecode.text(value, field) ?? ""
                case "segment": request.segment = try GoDecode.text(value, field) ?? ""
                case "access": request.access = try GoDecode.text(value, field) ?? ""
                default: continue
                }
            }
            requests.append(request)
        }
        return requests
    }

    /// The right that it asks about (acl.Enforce).
    public func right() throws(DecodeError) -> AccessRight {
        let word = self.resource.text
        guard let resource = AccessRight.Resource(rawValue: word) else {
            throw DecodeError("Invalid ACL resource requested: \(Strconv.quoted(word))")
        }
        let name = resource.hasNames ? segment : nil
        switch (access.lowercased.text, resource) {
        case ("read", _): return AccessRight(resource, .read, on: name)
        case ("write", _): return AccessRight(resource, .write, on: name)
        case ("list", .key): return AccessRight(.key, .list, on: name)
        // Consul lacks this one.
        case ("read-prefix", .key): return AccessRight(.key, .read, below: segment)
        case ("write-prefix", .key): return AccessRight(.key, .write, below: segment)
        default:
            throw DecodeError("Invalid access level for \(resource.rawValue) resource: \(access)")
        }
    }
}

/// What the bodies of all ACL objects share.
enum ACLFields {
    static let goType = "struct { Hash string; *structs.Alias }"
    static let nameAdvice = "Only alphanumeric characters, '-' and '_' are allowed"

    static func isNameByte(_ byte: UInt8) -> Bool {
        byte.isLetterOrDigit || byte == UInt8(ascii: "-") || byte == UInt8(ascii: "_")
    }

    /// Ignores the fields that only the server sets, which Go's client sends back.
    static func passOver(_ member: JSONMember) throws(DecodeError) {
        let field = ".\(member.name)"
        switch GoDecode.folded(member.name) {
        case "hash": _ = try GoDecode.text(member.value, field)
        case "createindex", "modifyindex": _ = try GoDecode.unsigned(member.value, field)
        default: try GoDecode.passOver(member)
        }
    }
}
