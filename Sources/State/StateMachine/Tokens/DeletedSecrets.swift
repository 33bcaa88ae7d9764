public import Bytes
internal import Crypto
internal import LogCommands

/// The hashes of deleted tokens' secrets, from level 12 on, in the table `meta`:
///
/// ```
/// "secretGone" 00 SHA-256 of the secret     ring UInt8, slot UInt32
/// "secretRing" 00 ring UInt8, slot UInt32   SHA-256 of the secret
/// "secretTurn" 00 ring UInt8                the number of secrets that the ring has taken, UInt64
/// ```
/// A full ring forgets its oldest secret. Tokens that come and go in masses have rings of their
/// own, so they cannot push out the secrets that settings and files name.
public enum DeletedSecretRing: UInt8, CaseIterable, Sendable {
    /// Management tokens, and those that were created with `refusesDeletedSecret`.
    case configured
    case ordinary
    case login
    /// From level 14 on: policies, roles, auth methods and binding rules, by their `deletionName`,
    /// and the `ObjectForm`s that a restore has removed.
    case object
    /// From level 15 on: prepared queries, which a client without rights can create and delete.
    case query

    /// Changing a capacity needs a new level.
    public var capacity: UInt64 { self == .login ? 10_000 : TokenTable.objectsMax }

    fileprivate init(of token: TokenDefinition) {
        if !token.authMethod.bytes.isEmpty {
            self = .login
        } else if token.refusesDeletedSecret || token.policies.contains(TokenDefinition.management)
        {
            self = .configured
        } else {
            self = .ordinary
        }
    }

    fileprivate var firstLevel: ClusterLevel {
        self == .query ? .fifteen : self == .object ? .fourteen : .twelve
    }

    /// The ring that a row of `DeletedSecretKey.gone` names.
    fileprivate init?(row: [UInt8]?) {
        guard let number = row?.first else { return nil }
        self.init(rawValue: number)
    }
}

enum DeletedSecretKey {
    static let goneTag = Array("secretGone".utf8) + [0]
    static let ringTag = Array("secretRing".utf8) + [0]
    static let turnTag = Array("secretTurn".utf8) + [0]

    static func hash(_ secret: ByteString) -> [UInt8] { Array(SHA256.hash(data: secret.bytes)) }

    static func isOne(_ key: RawSpan) -> Bool {
        key.hasPrefix(goneTag.rawSpan) || key.hasPrefix(ringTag.rawSpan)
            || key.hasPrefix(turnTag.rawSpan)
    }
}

extension ACLObjectKind {
    /// What stands for the secret of a deleted object. No token's secret begins with a zero byte.
    func deletionName(of id: ByteString) -> ByteString {
        ByteString([0, rawValue] + id.lowercased.bytes)
    }
}

extension StoredObject {
    /// The same for a stored object.
    var deletionName: ByteString { ByteString([0, 0xFD, kind.rawValue] + name.lowercased.bytes) }
}

extension StateView {
    /// Whether a token with this secret was deleted, and none has it now.
    public func isDeleted(secret: ByteString) throws(StateError) -> Bool {
        guard try hasDeleted(secret: secret) else { return false }
        return try tokenHolder(of: secret) == nil
    }

    /// Whether a token with this secret was deleted, although another may have it now.
    func hasDeleted(secret: ByteString) throws(StateError) -> Bool {
        try metaRow(DeletedSecretKey.goneTag + DeletedSecretKey.hash(secret)) != nil
    }

    func metaRow(_ key: [UInt8]) throws(StateError) -> [UInt8]? {
        guard let span = try get(key.rawSpan, in: tables.meta) else { return nil }
        return span.copiedBytes()
    }

    func turn(of ring: DeletedSecretRing) throws(StateError) -> UInt64 {
        guard let row = try metaRow(DeletedSecretKey.turnTag + [ring.rawValue]) else { return 0 }
        guard row.count == 8 else { throw .damaged(table: "meta", detail: "deleted secrets") }
        return row.rawSpan[word: 0]
    }
}

extension ApplyTransaction {
    mutating func rememberSecret(of token: TokenDefinition) throws(StateError) {
        guard summary.level >= .twelve else { return }
        let hash = DeletedSecretKey.hash(token.secret)
        var ring = DeletedSecretRing(of: token)
        if let former = DeletedSecretRing(row: try view.metaRow(DeletedSecretKey.goneTag + hash)),
            former.rawValue < ring.rawValue
        {
            ring = former
        }
        try remember(hash, in: ring)
    }

    mutating func rememberDeletion(_ kind: ACLObjectKind, id: ByteString) throws(StateError) {
        guard summary.level >= .fourteen else { return }
        try remember(DeletedSecretKey.hash(kind.deletionName(of: id)), in: .object)
    }

    /// Adds the secret of a snapshot's row, if there is one. It never pushes out a secret that the
    /// running cluster remembers.
    mutating func mergeDeletedSecret(key: [UInt8], value: [UInt8]) throws(StateError) {
        let tag = DeletedSecretKey.goneTag
        guard key.starts(with: tag), key.count == tag.count + SHA256.Digest.byteCount,
            let ring = DeletedSecretRing(row: value), try view.metaRow(key) == nil,
            summary.level >= ring.firstLevel, try view.turn(of: ring) < ring.capacity
        else { return }
        try remember(Array(key[tag.count...]), in: ring)
    }

    mutating func remember(_ hash: [UInt8], in ring: DeletedSecretRing) throws(StateError) {
        let turn = try view.turn(of: ring)
        var writer = ByteWriter(reserving: 8)
        writer.integer(ring.rawValue)
        writer.integer(UInt32(turn % ring.capacity))
        let place = writer.bytes
        let slotKey = DeletedSecretKey.ringTag + place
        if let oldest = try view.metaRow(slotKey) {
            let key = DeletedSecretKey.goneTag + oldest
            // A secret that was deleted again has moved to a newer slot.
            if try view.metaRow(key) == place { try delete(key.rawSpan, in: tables.meta) }
        }
        let goneKey = DeletedSecretKey.goneTag + hash
        try put(goneKey.rawSpan, place.rawSpan, in: tables.meta)
        try put(slotKey.rawSpan, hash.rawSpan, in: tables.meta)
        writer = ByteWriter(reserving: 8)
        writer.integer(turn &+ 1)
        let turnKey = DeletedSecretKey.turnTag + [ring.rawValue]
        try put(turnKey.rawSpan, writer.bytes.rawSpan, in: tables.meta)
    }
}
