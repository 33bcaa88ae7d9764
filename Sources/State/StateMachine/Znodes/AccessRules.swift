internal import Bytes
internal import IPAddresses
internal import LogCommands

/// ZooKeeper's access rules (ZooKeeperServer.checkACL, PrepRequestProcessor.fixupACL) with the
/// schemes world, auth, digest, ip and super, and from level 3 on sasl and x509.
struct AccessRules {
    let identities: [Identity]
    let client: ClientAddress

    private static let world: ByteString = "world"
    private static let anyone: ByteString = "anyone"
    private static let auth: ByteString = "auth"
    private static let digest: ByteString = "digest"
    private static let ip: ByteString = "ip"
    private static let sasl: ByteString = "sasl"
    private static let x509: ByteString = "x509"
    private static let superScheme: ByteString = "super"

    func allow(_ wanted: Permissions, by entries: [ACLEntry]) -> Bool {
        if entries.isEmpty { return true }
        if identities.contains(where: { $0.scheme == Self.superScheme }) { return true }
        return entries.contains { entry in
            !entry.permissions.isDisjoint(with: wanted) && matches(entry.identity)
        }
    }

    private func matches(_ wanted: Identity) -> Bool {
        switch wanted.scheme {
        case Self.world: return wanted.id == Self.anyone
        case Self.ip: return IPNetwork(wanted.id, syntax: .znodeACL)?.contains(client.ip) ?? false
        case Self.digest, Self.x509: return identities.contains(wanted)
        case Self.sasl:
            // The SASL user "super" stands for every other.
            return identities.contains(wanted)
                || identities.contains(Identity(scheme: Self.sasl, id: Self.superScheme))
        default: return false
        }
    }

    /// The list to store: without duplicates, and with `auth` replaced by the client's identities.
    /// nil if it is invalid.
    func normalized(_ entries: [ACLEntry], at level: ClusterLevel) -> [ACLEntry]? {
        var known: Set<ACLEntry> = []
        let unique = entries.filter { known.insert($0).inserted }
        if unique.isEmpty { return nil }
        var result: [ACLEntry] = []
        for entry in unique {
            guard let expanded = expand(entry, at: level) else { return nil }
            result += expanded
        }
        return result
    }

    private func expand(_ entry: ACLEntry, at level: ClusterLevel) -> [ACLEntry]? {
        switch entry.identity.scheme {
        case Self.world: return entry.identity.id == Self.anyone ? [entry] : nil
        case Self.auth:
            let schemes = level < .three ? [Self.digest] : [Self.digest, Self.sasl, Self.x509]
            let proved = identities.filter { schemes.contains($0.scheme) }
            if proved.isEmpty { return nil }
            return proved.map { ACLEntry(permissions: entry.permissions, identity: $0) }
        case Self.digest: return Self.isDigest(entry.identity.id) ? [entry] : nil
        case Self.ip: return IPNetwork(entry.identity.id, syntax: .znodeACL) != nil ? [entry] : nil
        case Self.sasl where level >= .three:
            return Self.isPrincipal(entry.identity.id) ? [entry] : nil
        case Self.x509 where level >= .three:
            return Self.isSubject(entry.identity.id) ? [entry] : nil
        default: return nil
        }
    }

    /// Any name without `@`, or `user@REALM`, or `user/host@REALM`.
    private static func isPrincipal(_ id: ByteString) -> Bool {
        let marks = id.bytes.filter { "/@".utf8.contains($0) }
        return !marks.contains(UInt8(ascii: "@")) || marks.elementsEqual("@".utf8)
            || marks.elementsEqual("/@".utf8)
    }

    /// Empty, or with an attribute: `NAME=VALUE`.
    private static func isSubject(_ id: ByteString) -> Bool {
        id.bytes.isEmpty || id.bytes.dropFirst().contains(UInt8(ascii: "="))
    }

    /// As in Java, where `split(":")` drops empty parts at the end.
    private static func isDigest(_ id: ByteString) -> Bool {
        let colon = UInt8(ascii: ":")
        var parts = id.bytes.split(separator: colon, omittingEmptySubsequences: false)
        while let last = parts.last, last.isEmpty { parts.removeLast() }
        return parts.count == 2
    }
}
