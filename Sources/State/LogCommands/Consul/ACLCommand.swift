public import Bytes

/// The ACL commands of level 3. Definitions always have their optional fields.
///
/// ```
/// writeToken       token, new 0/1, policies and roles: lists of references, TTL zig-zag varint
/// setRole          role, new 0/1, policies: list of references
/// other set…       definition, new 0/1
/// deleteACLObject  ACLObjectKind, ID byte string; or 0 alone: the expired tokens
/// ```
/// `isNew`: the object must not exist yet; otherwise it must. From level 13 on, its byte may be 2
/// for a token, policy or role: an update that needs the ModifyIndex which follows as a varint.
public enum ACLCommand: Equatable, Sendable {
    case writeToken(WriteToken)
    case setPolicy(PolicyDefinition, isNew: Bool)
    /// `policies` replace those of the definition.
    case setRole(RoleDefinition, policies: [ACLReference], isNew: Bool)
    case setAuthMethod(AuthMethodDefinition, isNew: Bool)
    case setBindingRule(BindingRuleDefinition, isNew: Bool)
    /// Deletes an object. Deleting an auth method also deletes its binding rules and tokens.
    case delete(ACLObjectKind, id: ByteString)
    /// Sent by the leader: deletes tokens that have expired by the entry's time.
    case reapTokens
    /// An update of a token, policy or role, which fails unless that still has this ModifyIndex.
    indirect case conditional(ACLCommand, modifyIndex: UInt64)

    private static let conditionTag: UInt8 = 2

    public var kind: CommandKind {
        switch self {
        case .writeToken: .writeToken
        case .setPolicy: .setPolicy
        case .setRole: .setRole
        case .setAuthMethod: .setAuthMethod
        case .setBindingRule: .setBindingRule
        case .delete, .reapTokens: .deleteACLObject
        case .conditional(let update, _): update.kind
        }
    }

    /// The command without its condition.
    public var unconditional: ACLCommand {
        if case .conditional(let update, _) = self { update } else { self }
    }

    public func encode(_ header: CommandHeader) -> [UInt8] {
        var writer = ByteWriter(reserving: 256)
        header.encode(kind, into: &writer)
        func write(_ definition: some Definition, isNew: Bool) {
            definition.encode(into: &writer, .three)
            guard case .conditional(_, let index) = self else { return writer.bool(isNew) }
            writer.integer(Self.conditionTag)
            writer.varint(index)
        }
        switch unconditional {
        case .writeToken(let command):
            write(command.token, isNew: command.isNew)
            ACLReference.encode(command.policies, into: &writer)
            ACLReference.encode(command.roles, into: &writer)
            writer.signedVarint(command.ttlMilliseconds)
        case .setPolicy(let policy, let isNew): write(policy, isNew: isNew)
        case .setRole(let role, let policies, let isNew):
            write(role, isNew: isNew)
            ACLReference.encode(policies, into: &writer)
        case .setAuthMethod(let method, let isNew): write(method, isNew: isNew)
        case .setBindingRule(let rule, let isNew): write(rule, isNew: isNew)
        case .delete(let kind, let id):
            writer.integer(kind.rawValue)
            writer.byteString(id)
        case .reapTokens: writer.integer(UInt8(0))
        case .conditional: preconditionFailure("an update has one condition")
        }
        return writer.bytes
    }

    @_lifetime(reader: copy reader)
    init(_ kind: CommandKind, from reader: inout SpanReader) throws(BytesError) {
        var condition: UInt64?
        switch kind {
        case .writeToken:
            let token = try TokenDefinition(from: &reader, .three)
            var command = WriteToken(token, isNew: try Self.isNew(in: &reader, &condition))
            command.policies = try ACLReference.decodeList(from: &reader)
            command.roles = try ACLReference.decodeList(from: &reader)
            command.ttlMilliseconds = try reader.signedVarint()
            self = .writeToken(command)
        case .setPolicy:
            let policy = try PolicyDefinition(from: &reader, .three)
            self = .setPolicy(policy, isNew: try Self.isNew(in: &reader, &condition))
        case .setRole:
            let role = try RoleDefinition(from: &reader, .three)
            let isNew = try Self.isNew(in: &reader, &condition)
            self = .setRole(
                role,
                policies: try ACLReference.decodeList(from: &reader),
                isNew: isNew
            )
        case .setAuthMethod:
            self = .setAuthMethod(try .init(from: &reader, .three), isNew: try reader.bool())
        case .setBindingRule:
            self = .setBindingRule(try .init(from: &reader, .three), isNew: try reader.bool())
        case .deleteACLObject:
            let offset = reader.offset
            let tag: UInt8 = try reader.integer()
            if let kind = ACLObjectKind(rawValue: tag) {
                self = .delete(kind, id: try reader.byteString())
            } else {
                guard tag == 0 else { throw .badTag(offset: offset, tag: UInt64(tag)) }
                self = .reapTokens
            }
        default: throw .badTag(offset: 1, tag: UInt64(kind.rawValue))
        }
        if let condition { self = .conditional(self, modifyIndex: condition) }
    }

    @_lifetime(reader: copy reader)
    private static func isNew(
        in reader: inout SpanReader,
        _ condition: inout UInt64?
    ) throws(BytesError) -> Bool {
        let offset = reader.offset
        let tag: UInt8 = try reader.integer()
        guard tag <= conditionTag else { throw .badTag(offset: offset, tag: UInt64(tag)) }
        if tag == conditionTag { condition = try reader.varint() }
        return tag == 1
    }
}

/// Creates or changes a token, from level 3 on. In an update an empty secret, an empty auth method
/// and no expiry each keep the stored value.
public struct WriteToken: Equatable, Sendable {
    public var token: TokenDefinition
    public var isNew: Bool
    /// These replace the policies and roles of `token`, and must exist.
    public var policies: [ACLReference]
    public var roles: [ACLReference]
    /// If positive, a new token expires this long after the entry's time.
    public var ttlMilliseconds: Int64

    public init(
        _ token: TokenDefinition,
        isNew: Bool,
        policies: [ACLReference] = [],
        roles: [ACLReference] = [],
        ttlMilliseconds: Int64 = 0
    ) {
        self.token = token
        self.isNew = isNew
        self.policies = policies
        self.roles = roles
        self.ttlMilliseconds = ttlMilliseconds
    }
}

/// Names a policy or role. `| by name 0/1 | byte string |`
public enum ACLReference: Hashable, Sendable {
    case id(ByteString)
    case name(ByteString)

    public var text: ByteString {
        switch self {
        case .id(let text), .name(let text): text
        }
    }

    public var isName: Bool { if case .name = self { true } else { false } }

    static func encode(_ references: [ACLReference], into writer: inout ByteWriter) {
        writer.varint(UInt64(references.count))
        for reference in references {
            writer.bool(reference.isName)
            writer.byteString(reference.text)
        }
    }

    @_lifetime(reader: copy reader)
    static func decodeList(from reader: inout SpanReader) throws(BytesError) -> [ACLReference] {
        var references: [ACLReference] = []
        for _ in 0..<(try reader.elementCount()) {
            let isName = try reader.bool()
            let text = try reader.byteString()
            references.append(isName ? .name(text) : .id(text))
        }
        return references
    }
}

/// The names of the policies and roles that exist, by ID.
public struct LinkNames: Equatable, Sendable {
    public var policies: [ByteString: ByteString] = [:]
    public var roles: [ByteString: ByteString] = [:]

    public init() {}

    /// The names with `global-management` alone, the only policy that a token can link below level
    /// 3.
    public static var management: LinkNames {
        var names = LinkNames()
        names.policies[PolicyDefinition.management.id] = PolicyDefinition.management.name
        return names
    }
}
