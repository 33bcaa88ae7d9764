public import Bytes
internal import Crypto
public import LogCommands

/// Keys of ACL tokens in the table `meta`:
///
/// ```
/// "token" 00 accessor                 TokenRecord
/// "secret" 00 SHA-256 of the secret   accessor
/// "expiry" 00 time UInt64, accessor   nothing
/// "tokens"                            TokenTable
/// ```
/// Secrets are looked up by hash, so that response times reveal nothing about the existing ones.
enum TokenKey {
    static let tag = Array("token".utf8) + [0]
    static let secretTag = Array("secret".utf8) + [0]
    static let expiryTag = Array("expiry".utf8) + [0]
    static let table = Array("tokens".utf8)

    static func token(_ accessor: ByteString) -> [UInt8] { tag + accessor.bytes }

    static func secret(_ secret: ByteString) -> [UInt8] {
        secretTag + Array(SHA256.hash(data: secret.bytes))
    }

    /// The token's key in the index of expiries, or nil if it does not expire.
    static func expiry(of token: TokenDefinition) -> [UInt8]? {
        guard let time = token.expiresAt else { return nil }
        var writer = ByteWriter(reserving: 64)
        writer.append(expiryTag)
        writer.integer(max(0, time))
        writer.append(token.accessor.bytes)
        return writer.bytes
    }
}

/// Totals of all tokens and other ACL objects.
///
/// ```
/// UInt64 each: index of the first entry about tokens, of the last bootstrap (0: none), of the last
/// change of a token; number of tokens; once another object was written, the index of the last
/// change and the number of each `ACLObjectKind`
/// ```
/// From level 12 on, a change includes that of a link's name.
public struct TokenTable: Equatable, Sendable {
    public internal(set) var firstIndex: UInt64 = 0
    public internal(set) var bootstrapIndex: UInt64 = 0
    public internal(set) var modifyIndex: UInt64 = 0
    public internal(set) var count: UInt64 = 0
    private var policies = Totals()
    private var roles = Totals()
    private var authMethods = Totals()
    private var bindingRules = Totals()

    struct Totals: Equatable {
        var index: UInt64 = 0
        var count: UInt64 = 0
    }

    /// The most tokens that a cluster below level 3 may have.
    public static let countMax: UInt64 = 10_000
    /// The most tokens, and the most objects of each other kind, from level 3 on. The limit keeps a
    /// full list small enough for one response.
    public static let objectsMax: UInt64 = 100_000

    public init() {}

    public static func tokensMax(at level: ClusterLevel) -> UInt64 {
        level >= .three ? objectsMax : countMax
    }

    public func count(of kind: ACLObjectKind) -> UInt64 { self[kind].count }

    /// The index of the last change to a policy or role.
    public var rulesIndex: UInt64 { max(policies.index, roles.index) }

    /// The index of the last change to anything about ACLs.
    public var aclIndex: UInt64 {
        max(max(modifyIndex, rulesIndex), max(authMethods.index, bindingRules.index))
    }

    /// The index of the last change to an object of this kind; 0 if there was none.
    public func index(of kind: ACLObjectKind) -> UInt64 { self[kind].index }

    /// Tokens and roles show the names of what they link to, so they change with these.
    mutating func touchLinks(to kind: ACLObjectKind, at index: UInt64) {
        modifyIndex = max(modifyIndex, index)
        if kind == .policy, roles.index > 0 { roles.index = max(roles.index, index) }
    }

    subscript(kind: ACLObjectKind) -> Totals {
        get {
            switch kind {
            case .policy: policies
            case .role: roles
            case .authMethod: authMethods
            case .bindingRule: bindingRules
            }
        }
        set {
            switch kind {
            case .policy: policies = newValue
            case .role: roles = newValue
            case .authMethod: authMethods = newValue
            case .bindingRule: bindingRules = newValue
            }
        }
    }

    private static let kinds: [ACLObjectKind] = [.policy, .role, .authMethod, .bindingRule]

    func encode(into writer: inout ByteWriter) {
        writer.integer(firstIndex)
        writer.integer(bootstrapIndex)
        writer.integer(modifyIndex)
        writer.integer(count)
        guard Self.kinds.contains(where: { self[$0].index > 0 }) else { return }
        for kind in Self.kinds {
            writer.integer(self[kind].index)
            writer.integer(self[kind].count)
        }
    }

    init(decoding span: RawSpan) throws(StateError) {
        do throws(BytesError) {
            var reader = SpanReader(span)
            firstIndex = try reader.integer()
            bootstrapIndex = try reader.integer()
            modifyIndex = try reader.integer()
            count = try reader.integer()
            if reader.isAtEnd { return }
            for kind in Self.kinds {
                self[kind] = Totals(index: try reader.integer(), count: try reader.integer())
            }
        } catch { throw .damaged(table: "meta", detail: "tokens: \(error)") }
    }
}

/// The stored form: CreateIndex varint, ModifyIndex varint, time zig-zag varint, the definition
/// (`Definition`).
extension TokenRecord {
    func encode(into writer: inout ByteWriter) {
        writer.varint(createIndex)
        writer.varint(modifyIndex)
        writer.signedVarint(createTimeMilliseconds)
        definition.encodeRow(into: &writer)
    }

    init(decoding span: RawSpan) throws(StateError) {
        do throws(BytesError) {
            var reader = SpanReader(span)
            let create = try reader.varint()
            let modify = try reader.varint()
            let time = try reader.signedVarint()
            self.init(
                definition: try TokenDefinition(rowFrom: &reader),
                createTimeMilliseconds: time,
                createIndex: create,
                modifyIndex: modify
            )
        } catch { throw .damaged(table: "meta", detail: "token: \(error)") }
    }
}

extension StateView {
    public func token(accessor: ByteString) throws(StateError) -> TokenRecord? {
        // No accessor is longer than a UUID, and LMDB limits the length of a key.
        guard accessor.bytes.count <= TokenDefinition.anonymous.bytes.count else { return nil }
        let key = TokenKey.token(accessor)
        guard let span = try get(key.rawSpan, in: tables.meta) else { return nil }
        return try TokenRecord(decoding: span).raised(to: modifyIndexMin)
    }

    public func token(secret: ByteString) throws(StateError) -> TokenRecord? {
        guard let accessor = try tokenHolder(of: secret) else { return nil }
        guard let token = try token(accessor: accessor) else {
            throw .damaged(table: "meta", detail: "token of a secret is missing")
        }
        return token
    }

    func tokenHolder(of secret: ByteString) throws(StateError) -> ByteString? {
        let key = TokenKey.secret(secret)
        guard let span = try get(key.rawSpan, in: tables.meta) else { return nil }
        return ByteString(copying: span)
    }

    /// All tokens, by accessor.
    public var tokens: [TokenRecord] {
        get throws(StateError) {
            var found: [TokenRecord] = []
            try forEachToken { token throws(StateError) in found.append(token) }
            return found
        }
    }

    public func forEachToken(_ body: (TokenRecord) throws(StateError) -> Void) throws(StateError) {
        let tag = TokenKey.tag
        try scan(tag.rawSpan, in: tables.meta) { _, value throws(StateError) in
            try body(try TokenRecord(decoding: value).raised(to: modifyIndexMin))
            return true
        }
    }

    /// The tokens that expire first, in that order.
    public func expiries(countMax: Int) throws(StateError) -> [(time: Int64, accessor: ByteString)]
    {
        var found: [(time: Int64, accessor: ByteString)] = []
        let tag = TokenKey.expiryTag
        let start = tag.count
        try scan(tag.rawSpan, in: tables.meta) { key, _ throws(StateError) in
            guard key.byteCount >= start + 8 else {
                throw .damaged(table: "meta", detail: "expiry: key of \(key.byteCount) bytes")
            }
            let accessor = ByteString(copying: key.extracting((start + 8)..<key.byteCount))
            found.append((Int64(bitPattern: key[word: start]), accessor))
            return found.count < countMax
        }
        return found
    }

    public var tokenTable: TokenTable {
        get throws(StateError) {
            let key = TokenKey.table
            guard let span = try get(key.rawSpan, in: tables.meta) else { return TokenTable() }
            return try TokenTable(decoding: span)
        }
    }
}
