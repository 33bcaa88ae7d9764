import OpenSSL

/// Looks for a path from a trusted certificate down to a presented one that OpenSSL finds valid.
///
/// It tries every issuer of a name, and the presented certificates in any order. It works
/// downwards, so it uses no key that a trusted CA has not vouched for: an attacker cannot supply
/// keys that are costly to verify.
struct ChainSearch {
    private let leaf: ParsedCertificate
    private let intermediates: [ParsedCertificate]
    private let sides: [TLSSide]
    private let revoked: RevocationList
    private let now: Int64
    private let limits: SecurityLimits
    private var signaturesLeft: Int
    private var comparisonsLeft: Int
    /// The flaw of the first path whose signatures are valid.
    private var flawOfPath: String?
    /// Why an issuer was not tried.
    private var flawOfIssuer: String?
    /// The CAs of the valid path, once it is found.
    private(set) var issuers: [ParsedCertificate] = []

    /// - Parameter sides: what the leaf and its CAs must be valid for.
    init(
        for leaf: ParsedCertificate,
        through intermediates: [ParsedCertificate],
        sides: [TLSSide],
        revoked: RevocationList,
        now: Int64,
        limits: SecurityLimits
    ) {
        self.leaf = leaf
        self.intermediates = intermediates
        self.sides = sides
        self.revoked = revoked
        self.now = now
        self.limits = limits
        signaturesLeft = limits.chainSignaturesMax
        comparisonsLeft = limits.nameComparisonsMax
    }

    /// Why the leaf is not trusted, or nil if there is a valid path.
    mutating func flaw(trusting store: TrustStore) -> CertificateRefusal.Flaw? {
        let isTrusted = store.certificates(of: leaf.subject).contains {
            $0.bytes == leaf.bytes && $0.distrust(as: sides) == nil
        }
        // As in Java, a directly trusted certificate needs no extended key usage for clients.
        let usages = sides.filter { !isTrusted || $0 != .client }
        if let flaw = leaf.flaw(at: now, as: usages, isTrusted: isTrusted) {
            return .own(flaw)
        }
        if let side = sides.first(where: { !$0.isAmong(leaf.keySides) }) {
            return .own("is not valid for a \(side): its key usage lacks digitalSignature")
        }
        if isTrusted { return nil }
        let presented = [leaf] + intermediates
        var names: Set<CertificateName> = []
        let anchors = presented.filter { names.insert($0.issuer).inserted }
            .flatMap { store.certificates(of: $0.issuer) }
        // Key identifiers may be missing or stale, so they only say what to try first.
        let keyIDs = Set(presented.compactMap(\.issuerKeyID))
        let isNamed = { (anchor: ParsedCertificate) in
            anchor.keyID.map(keyIDs.contains) == true
        }
        for anchor in anchors.filter(isNamed) + anchors.filter({ !isNamed($0) }) {
            if reachesLeaf(from: CertificatePath(trusting: anchor)) { return nil }
        }
        if let flaw = flawOfPath { return .chain(flaw) }
        if store.entries.isEmpty {
            return .chain("this machine has no CA certificates; install ca-certificates")
        }
        if signaturesLeft < 0 {
            return .chain("no path was found within \(limits.chainSignaturesMax) signatures")
        }
        return flawOfIssuer.map { .chain($0) } ?? .unknownIssuer(leaf.issuer.text)
    }

    private mutating func reachesLeaf(from path: CertificatePath) -> Bool {
        guard signaturesLeft >= 0 else { return false }
        let unused = intermediates.filter { next in
            !path.certificates.contains { $0.bytes == next.bytes }
        }
        for next in [leaf] + unused where next.issuer == path.last.subject {
            guard let longer = extend(path, by: next) else { continue }
            if next !== leaf {
                if reachesLeaf(from: longer) { return true }
            } else if let flaw = flaw(of: longer) {
                flawOfPath = flawOfPath ?? flaw
            } else {
                issuers = Array(path.certificates)
                return true
            }
        }
        return false
    }

    private mutating func extend(_ path: CertificatePath, by next: ParsedCertificate)
        -> CertificatePath?
    {
        let issuer = path.last
        if let flaw = Self.flaw(asIssuer: issuer, isTrusted: path.certificates.count == 1) {
            // Do not blame this issuer for a self-signed certificate that merely shares its name.
            if flawOfIssuer == nil, !next.isSelfIssued {
                flawOfIssuer = "its issuer \(issuer.subject.text) \(flaw)"
            }
            return nil
        }
        signaturesLeft -= 1
        guard signaturesLeft >= 0 else { return nil }
        if let longer = path.extended(by: next) { return longer }
        if let algorithm = next.unsupportedSignature {
            flawOfIssuer =
                "\(next.subject.text) is signed with \(algorithm), "
                + "which is not supported; have it signed with RSA, ECDSA or Ed25519, and SHA-2"
        } else if issuer.keyKind == nil {
            flawOfIssuer = "its issuer \(issuer.subject.text) has an unsupported kind of key"
        }
        return nil
    }

    // MARK: Rules

    /// A version 1 certificate cannot say whether it is a CA. As in Java, it counts as one only if
    /// it is a trusted root; otherwise a trusted client could sign for others.
    private static func flaw(asIssuer issuer: ParsedCertificate, isTrusted: Bool) -> String? {
        if issuer.hasInvalidExtension { return "has an invalid extension" }
        let isOldRoot = issuer.isVersion1 && isTrusted && issuer.isSelfIssued
        guard issuer.isAuthority || isOldRoot else { return "is not a CA" }
        return issuer.keyMaySignCertificates ? nil : "lacks the key usage keyCertSign"
    }

    private mutating func flaw(of path: CertificatePath) -> String? {
        let authorities = path.certificates.dropLast()
        for (index, authority) in authorities.enumerated() {
            if !revoked.isEmpty, revoked.contains(IssuedName(authority)) {
                return "the CA \(authority.subject.text) is revoked"
            }
            guard let flaw = authority.flaw(at: now, as: sides, isTrusted: index == 0) else {
                continue
            }
            return "the CA \(authority.subject.text) \(flaw)"
        }
        let constraints = authorities.map(\.nameConstraints)
        let treeCount = constraints.reduce(0) { $0 + $1.permitted.count + $1.excluded.count }
        guard treeCount > 0 else { return path.flaw(implying: []) }
        // A client's common name is treated as a host name only if it looks like one.
        let common = leaf.commonHosts.filter {
            sides.contains(.server) || $0.contains(".") && !$0.contains("?")
        }.map(AlternativeName.dns)
        let below = path.certificates.dropFirst().map { $0.alternativeNames.count + 1 }
        comparisonsLeft -= treeCount * below.reduce(common.count, +)
        guard comparisonsLeft >= 0 else {
            return "a CA has too many name constraints for these names"
        }
        let hosts = CertifiedHosts(leaf.alternativeNames).names
        if hosts.contains(where: { CertifiedHosts.labels(of: $0).contains("") }) {
            return "a CA with name constraints may not certify a name with an empty label"
        }
        let excluded = CertifiedHosts(constraints.flatMap(\.excluded)).names
        let aliases = (leaf.alternativeNames + common).compactMap {
            Self.alias(of: $0, excluded: excluded)
        }
        return path.flaw(implying: common + aliases)
    }

    /// OpenSSL compares names with constraints as they are written. But a wildcard, a common name
    /// with a last dot and an IPv4-mapped address each stand for another name, which may be
    /// excluded.
    private static func alias(of name: AlternativeName, excluded: [String]) -> AlternativeName? {
        switch name {
        case .dns(let written):
            let plain = written.split(separator: ".").joined(separator: ".")
            let covered = excluded.first { CertifiedHosts.pattern(plain, matches: $0) }
            return covered == nil && plain == written ? nil : .dns(covered ?? plain)
        case .address(let bytes) where bytes.starts(with: repeatElement(0, count: 10) + [255, 255]):
            return .address(Array(bytes.dropFirst(12)))
        default: return nil
        }
    }
}

extension ParsedCertificate {
    /// Why the certificate is unusable at this time; nil if it is usable.
    ///
    /// As in Java and BoringSSL, a trusted certificate that has signed itself serves either side,
    /// whatever extensions it has. A trusted intermediate stays within what its issuer allowed.
    func flaw(at now: Int64, as sides: [TLSSide], isTrusted: Bool) -> String? {
        if let flaw = CertificateFacts.validityError(from: notBefore, to: notAfter, at: now) {
            return flaw
        }
        let bitsMin = SecurityLimits.rsaBitsMin
        if case .rsa(let bits, _) = keyKind, bits < bitsMin {
            return "has an RSA key of \(bits) bits; at least \(bitsMin) are required"
        }
        if hasInvalidExtension { return "has an invalid extension" }
        if let flaw = distrust(as: sides) { return flaw }
        if isTrusted, isSelfIssued { return nil }
        if let identifier = unknownCriticalExtension {
            return "has the unknown critical extension \(identifier)"
        }
        return sides.first { !$0.isAmong(servedSides) }.map { "is not valid for a \($0)" }
    }

    /// Why the settings of a TRUSTED CERTIFICATE rule out this use; nil if they do not.
    fileprivate func distrust(as sides: [TLSSide]) -> String? {
        guard trustedSides.client || trustedSides.server else {
            return "has trust settings that exclude TLS"
        }
        let side = sides.first { !$0.isAmong(trustedSides) }
        return side.map { "has trust settings that exclude a \($0)" }
    }
}
