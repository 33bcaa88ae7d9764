public import Bytes
public import ConsulACL

/// What Consul's ACLs consist of besides tokens. All kinds need level 3.
public enum ACLObjectKind: UInt8, CaseIterable, Sendable {
    case policy = 1
    case role = 2
    case authMethod = 3
    case bindingRule = 4
}

/// The definition of an object of one kind.
public protocol ACLObject: Definition, Equatable, Sendable {
    static var kind: ACLObjectKind { get }
    /// The object's ID, in lower case.
    var id: ByteString { get }
    /// The name, unique within its kind, without regard to case; empty if the kind has no names.
    var name: ByteString { get }
}

/// An object, as stored in the state.
public struct ACLRecord<Object: ACLObject>: Equatable, Sendable {
    public var definition: Object
    public var createIndex: UInt64
    public var modifyIndex: UInt64

    public init(definition: Object, createIndex: UInt64, modifyIndex: UInt64) {
        self.definition = definition
        self.createIndex = createIndex
        self.modifyIndex = modifyIndex
    }
}

/// A record of any kind.
public enum ACLObjectRecord: Equatable, Sendable {
    case policy(ACLRecord<PolicyDefinition>)
    case role(ACLRecord<RoleDefinition>)
    case authMethod(ACLRecord<AuthMethodDefinition>)
    case bindingRule(ACLRecord<BindingRuleDefinition>)

    /// The fields that all kinds have in common.
    public var head: (kind: ACLObjectKind, id: ByteString, create: UInt64, modify: UInt64) {
        switch self {
        case .policy(let record): Self.head(of: record)
        case .role(let record): Self.head(of: record)
        case .authMethod(let record): Self.head(of: record)
        case .bindingRule(let record): Self.head(of: record)
        }
    }

    private static func head<Object>(
        of record: ACLRecord<Object>
    ) -> (kind: ACLObjectKind, id: ByteString, create: UInt64, modify: UInt64) {
        (Object.kind, record.definition.id, record.createIndex, record.modifyIndex)
    }
}

/// Rules with a name.
///
/// ```
/// ID, name, description, text: byte strings; rules: list; datacenters: list of byte strings
/// ```
public struct PolicyDefinition: ACLObject {
    public static let kind = ACLObjectKind.policy

    public var id: ByteString
    public var name: ByteString
    public var description: ByteString
    /// The rules in HCL or JSON, as the client sent them.
    public var text: ByteString
    /// What `text` meant when it was proposed, so that no later parser changes anybody's rights.
    public var rules: [AccessRule]
    /// The datacenters in which the policy applies; empty means all.
    public var datacenters: [ByteString]
    public var optional = OptionalFields()

    public init(
        id: ByteString,
        name: ByteString,
        description: ByteString = "",
        text: ByteString = "",
        rules: [AccessRule] = [],
        datacenters: [ByteString] = []
    ) {
        self.id = id
        self.name = name
        self.description = description
        self.text = text
        self.rules = rules
        self.datacenters = datacenters
    }

    public func encodeFixed(into writer: inout ByteWriter) {
        for field in [id, name, description, text] { writer.byteString(field) }
        AccessRule.encode(rules, to: &writer)
        writer.byteStrings(datacenters)
    }

    @_lifetime(reader: copy reader)
    public init(fixedFrom reader: inout SpanReader) throws(BytesError) {
        id = try reader.byteString()
        name = try reader.byteString()
        description = try reader.byteString()
        text = try reader.byteString()
        rules = try AccessRule.decodeList(from: &reader)
        datacenters = try reader.byteStrings()
    }
}

/// Policies and identities that several tokens share.
///
/// ```
/// ID, name, description: byte strings; policies: list of byte strings; identities: list
/// ```
public struct RoleDefinition: ACLObject {
    public static let kind = ACLObjectKind.role

    public var id: ByteString
    public var name: ByteString
    public var description: ByteString
    /// The IDs of the linked policies.
    public var policies: [ByteString]
    public var identities: [ACLIdentity]
    public var optional = OptionalFields()

    public init(
        id: ByteString,
        name: ByteString,
        description: ByteString = "",
        policies: [ByteString] = [],
        identities: [ACLIdentity] = []
    ) {
        self.id = id
        self.name = name
        self.description = description
        self.policies = policies
        self.identities = identities
    }

    public var links: TokenLinks { TokenLinks(policies: policies, identities: identities) }

    public func encodeFixed(into writer: inout ByteWriter) {
        for field in [id, name, description] { writer.byteString(field) }
        writer.byteStrings(policies)
        ACLIdentity.encode(identities, into: &writer)
    }

    @_lifetime(reader: copy reader)
    public init(fixedFrom reader: inout SpanReader) throws(BytesError) {
        id = try reader.byteString()
        name = try reader.byteString()
        description = try reader.byteString()
        policies = try reader.byteStrings()
        identities = try ACLIdentity.decodeList(from: &reader)
    }
}

/// A way to exchange another system's credential for a token.
///
/// ```
/// name, type, display name, description, token locality, config: byte strings; TTL zig-zag varint
/// ```
public struct AuthMethodDefinition: ACLObject {
    public static let kind = ACLObjectKind.authMethod

    public var name: ByteString
    /// The method's type, which an update cannot change.
    public var type: ByteString
    public var displayName: ByteString = ""
    public var description: ByteString = ""
    public var tokenLocality: ByteString = ""
    /// The method's configuration. The state machine does not interpret it, and it may hold
    /// secrets.
    public var config: ByteString = ""
    /// The lifetime of the method's tokens; 0 if they do not expire.
    public var maxTokenTTLNanoseconds: Int64 = 0
    public var optional = OptionalFields()

    public init(name: ByteString, type: ByteString) {
        self.name = name
        self.type = type
    }

    public var id: ByteString { name.lowercased }

    public func encodeFixed(into writer: inout ByteWriter) {
        for field in [name, type, displayName, description, tokenLocality, config] {
            writer.byteString(field)
        }
        writer.signedVarint(maxTokenTTLNanoseconds)
    }

    @_lifetime(reader: copy reader)
    public init(fixedFrom reader: inout SpanReader) throws(BytesError) {
        name = try reader.byteString()
        type = try reader.byteString()
        displayName = try reader.byteString()
        description = try reader.byteString()
        tokenLocality = try reader.byteString()
        config = try reader.byteString()
        maxTokenTTLNanoseconds = try reader.signedVarint()
    }
}

/// What the tokens of an auth method's logins are linked to.
///
/// ```
/// ID, auth method, description, selector, bind type, bind name, bind variables: byte strings
/// ```
public struct BindingRuleDefinition: ACLObject {
    public static let kind = ACLObjectKind.bindingRule

    public var id: ByteString
    /// The name of the rule's auth method. An update cannot change it, and may leave it empty.
    public var authMethod: ByteString
    public var description: ByteString = ""
    public var selector: ByteString = ""
    public var bindType: ByteString = ""
    public var bindName: ByteString = ""
    public var bindVars: ByteString = ""
    public var optional = OptionalFields()

    public init(id: ByteString, authMethod: ByteString) {
        self.id = id
        self.authMethod = authMethod
    }

    public var name: ByteString { "" }

    public func encodeFixed(into writer: inout ByteWriter) {
        for field in [id, authMethod, description, selector, bindType, bindName, bindVars] {
            writer.byteString(field)
        }
    }

    @_lifetime(reader: copy reader)
    public init(fixedFrom reader: inout SpanReader) throws(BytesError) {
        id = try reader.byteString()
        authMethod = try reader.byteString()
        description = try reader.byteString()
        selector = try reader.byteString()
        bindType = try reader.byteString()
        bindName = try reader.byteString()
        bindVars = try reader.byteString()
    }
}
