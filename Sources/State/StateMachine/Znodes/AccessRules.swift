internal import Bytes
internal import IPAddresses
public import LogCommands

/// ZooKeeper's access rules (ZooKeeperServer.checkACL, PrepRequestProcessor.fixupACL) with the
/// schemes world, auth, digest, ip and super, and from level 3 on sasl and x509.
struct AccessRules {
    private let identities: [Identity]
    private let client: ClientAddress
    private let isSuper: Bool
    /// Whether the client is the SASL user "super", who matches every `sasl` entry.
    private let isSASLSuper: Bool
    /// The hashes of the identities' IDs; empty if there are few enough to compare directly.
    private let hashes: [UInt64]

    private static let world: ByteString = "world"
    private static let anyone: ByteString = "anyone"
    private static let auth: ByteString = "auth"
    private static let digest: ByteString = "digest"
    private static let ip: ByteString = "ip"
    private static let sasl: ByteString = "sasl"
    private static let x509: ByteString = "x509"
    private static let superScheme: ByteString = "super"

    init(identities: [Identity], client: ClientAddress) {
        self.identities = identities
        self.client = client
        isSuper = identities.contains { $0.scheme == Self.superScheme }
        isSASLSuper = identities.contains(Identity(scheme: Self.sasl, id: Self.superScheme))
        hashes = identities.count > 4 ? identities.map { XXH64.hash($0.id.bytes.rawSpan) } : []
    }

    func allow(_ wanted: Permissions, by entries: [ACLEntry]) -> Bool {
        if entries.isEmpty || isSuper { return true }
        return entries.contains { entry in
            if entry.permissions.isDisjoint(with: wanted) { return false }
            let (scheme, id) = (entry.identity.scheme.bytes, entry.identity.id.bytes)
            return matches(scheme: scheme.rawSpan, id: id.rawSpan)
        }
    }

    /// Like `allow(_:by:)`, for a list encoded by `ACLCodec`, which is read in place.
    func allow(_ wanted: Permissions, byEncoded list: RawSpan) throws(BytesError) -> Bool {
        var reader = SpanReader(list)
        let count = try reader.varint()
        if count == 0 || isSuper { return true }
        for _ in 0..<count {
            let granted = Int32(truncatingIfNeeded: try reader.signedVarint())
            let scheme = try reader.varBytes()
            let id = try reader.varBytes()
            if granted & wanted.rawValue != 0, matches(scheme: scheme, id: id) { return true }
        }
        return false
    }

    private func matches(scheme: RawSpan, id: RawSpan) -> Bool {
        if scheme.equals(Self.world) { return id.equals(Self.anyone) }
        if scheme.equals(Self.ip) {
            let network = IPNetwork(ByteString(copying: id), syntax: .znodeACL)
            return network?.contains(client.ip) ?? false
        }
        if scheme.equals(Self.sasl) {
            if isSASLSuper { return true }
        } else if !scheme.equals(Self.digest), !scheme.equals(Self.x509) {
            return false
        }
        if !hashes.isEmpty, !hashes.contains(XXH64.hash(id)) { return false }
        for known in identities {
            if id.equals(known.id), scheme.equals(known.scheme) { return true }
        }
        return false
    }

    /// Whether the list is valid for this client. `auth` entries are not expanded.
    func accept(_ entries: [ACLEntry], at level: ClusterLevel) -> Bool {
        !entries.isEmpty && entries.allSatisfy { isValid($0.identity, at: level) }
    }

    /// What is stored of an accepted list: no duplicates, and the client's identities for `auth`.
    func expanded(_ entries: [ACLEntry], at level: ClusterLevel) -> [ACLEntry] {
        var known: Set<ACLEntry> = []
        var result: [ACLEntry] = []
        for entry in entries where known.insert(entry).inserted {
            guard entry.identity.scheme == Self.auth else {
                result.append(entry)
                continue
            }
            for identity in identities where Self.standsForAuth(identity, at: level) {
                result.append(ACLEntry(permissions: entry.permissions, identity: identity))
            }
        }
        return result
    }

    private static func standsForAuth(_ identity: Identity, at level: ClusterLevel) -> Bool {
        let scheme = identity.scheme
        return scheme == digest || level >= .three && (scheme == sasl || scheme == x509)
    }

    private func isValid(_ identity: Identity, at level: ClusterLevel) -> Bool {
        switch identity.scheme {
        case Self.world: identity.id == Self.anyone
        case Self.auth: identities.contains { Self.standsForAuth($0, at: level) }
        case Self.digest: Self.isDigest(identity.id)
        case Self.ip: IPNetwork(identity.id, syntax: .znodeACL) != nil
        case Self.sasl where level >= .three: Self.isPrincipal(identity.id)
        case Self.x509 where level >= .three: Self.isSubject(identity.id)
        default: false
        }
    }

    /// Whether the ID is a valid principal: any name without `@`, or `user@REALM`, or
    /// `user/host@REALM`.
    private static func isPrincipal(_ id: ByteString) -> Bool {
        let marks = id.bytes.filter { "/@".utf8.contains($0) }
        return !marks.contains(UInt8(ascii: "@")) || marks.elementsEqual("@".utf8)
            || marks.elementsEqual("/@".utf8)
    }

    /// Whether the ID can be an X.509 subject: it is empty, or has an attribute `NAME=VALUE`.
    private static func isSubject(_ id: ByteString) -> Bool {
        id.bytes.isEmpty || id.bytes.dropFirst().contains(UInt8(ascii: "="))
    }

    /// Whether the ID has the form `user:hash`. Empty parts at the end are dropped, as by Java's
    /// `split(":")`.
    private static func isDigest(_ id: ByteString) -> Bool {
        let colon = UInt8(ascii: ":")
        var parts = id.bytes.split(separator: colon, omittingEmptySubsequences: false)
        while let last = parts.last, last.isEmpty { parts.removeLast() }
        return parts.count == 2
    }
}

extension StateView {
    /// Whether a client with these identities could give a znode this list.
    public func accepts(_ list: [ACLEntry], from identities: IdentityList) throws(StateError)
        -> Bool
    {
        let rules = AccessRules(identities: identities.identities, client: .none)
        return rules.accept(list, at: try summary.level)
    }
}

extension RawSpan {
    fileprivate func equals(_ text: ByteString) -> Bool { hasSameBytes(as: text.bytes.rawSpan) }
}
