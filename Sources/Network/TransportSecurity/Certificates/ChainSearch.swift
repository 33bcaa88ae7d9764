import BoringCalls

/// Looks for a valid path from a trusted certificate down to a presented one (RFC 5280, 6).
///
/// It tries every issuer of a name, and the presented certificates in any order. It works
/// downwards, so it uses no key that a trusted CA has not vouched for: a stranger cannot choose
/// keys that are costly.
struct ChainSearch {
    private let leaf: ParsedCertificate
    private let intermediates: [ParsedCertificate]
    private let sides: [TLSSide]
    private let now: Int64
    private let limits: SecurityLimits
    private var signaturesLeft: Int
    private var comparisonsLeft: Int
    /// The flaw of the first path whose signatures are valid.
    private var flawOfPath: String?
    /// Why an issuer was not tried.
    private var flawOfIssuer: String?

    /// - Parameter sides: what the leaf and its CAs must be valid for.
    init(
        for leaf: ParsedCertificate,
        through intermediates: [ParsedCertificate],
        sides: [TLSSide],
        now: Int64,
        limits: SecurityLimits
    ) {
        self.leaf = leaf
        self.intermediates = intermediates
        self.sides = sides
        self.now = now
        self.limits = limits
        signaturesLeft = limits.chainSignaturesMax
        comparisonsLeft = limits.nameComparisonsMax
    }

    /// Why the leaf is not trusted, or nil if there is a valid path.
    mutating func flaw(trusting store: TrustStore) -> CertificateRefusal.Flaw? {
        let isTrusted = store.contains(leaf)
        // As in Java, a client whose own certificate is trusted needs no usage for that.
        let usages = sides.filter { !isTrusted || $0 != .client }
        if let flaw = leaf.flaw(at: now, as: usages, isTrusted: isTrusted) {
            let isInTime = leaf.notBefore <= now && now <= leaf.notAfter
            return .own(flaw, isInTime ? .unsupportedCertificate : .certificateExpired)
        }
        if let side = sides.first(where: { !leaf.extensions.keyMayShakeHands(as: $0) }) {
            let flaw = "is not valid for a \(side): its key usage lacks digitalSignature"
            return .own(flaw, .unsupportedCertificate)
        }
        if isTrusted { return nil }
        let presented = [leaf] + intermediates
        var names: Set<CertificateName> = []
        let anchors = presented.filter { names.insert($0.issuer).inserted }
            .flatMap { store.certificates(of: $0.issuer) }
        // Key identifiers may be missing or stale, so they only say what to try first.
        let keyIDs = Set(presented.compactMap(\.extensions.issuerKeyID))
        let isNamed = { (anchor: ParsedCertificate) in
            anchor.extensions.keyID.map(keyIDs.contains) == true
        }
        for anchor in anchors.filter(isNamed) + anchors.filter({ !isNamed($0) }) {
            if reachesLeaf(from: [anchor]) { return nil }
        }
        if let flaw = flawOfPath { return .chain(flaw) }
        if signaturesLeft < 0 {
            return .chain("no path was found within \(limits.chainSignaturesMax) signatures")
        }
        return flawOfIssuer.map { .chain($0) } ?? .unknownIssuer(leaf.issuer.text)
    }

    /// - Parameter path: a trusted certificate, followed by certificates that were each signed by
    ///   the one before.
    private mutating func reachesLeaf(from path: [ParsedCertificate]) -> Bool {
        guard let issuer = path.last, signaturesLeft >= 0 else { return false }
        let unused = intermediates.filter { next in !path.contains { $0.bytes == next.bytes } }
        for next in [leaf] + unused where next.issuer == issuer.subject {
            guard isSigned(next, by: issuer, isTrusted: path.count == 1) else { continue }
            if next.bytes != leaf.bytes {
                if reachesLeaf(from: path + [next]) { return true }
            } else if let flaw = flaw(ofPath: path) {
                flawOfPath = flawOfPath ?? flaw
            } else {
                return true
            }
        }
        return false
    }

    private mutating func isSigned(
        _ certificate: ParsedCertificate,
        by issuer: ParsedCertificate,
        isTrusted: Bool
    ) -> Bool {
        if let flaw = Self.flaw(asIssuer: issuer, isTrusted: isTrusted) {
            // A self-signed certificate only shares its name with that issuer.
            if flawOfIssuer == nil, !certificate.isSelfIssued {
                flawOfIssuer = "its issuer \(issuer.subject.text) \(flaw)"
            }
            return false
        }
        signaturesLeft -= 1
        guard signaturesLeft >= 0 else { return false }
        if certificate.isSigned(by: issuer) { return true }
        if certificate.algorithm.scheme == nil {
            flawOfIssuer =
                "\(certificate.subject.text) is signed with \(certificate.algorithm.name), "
                + "which is not supported; have it signed with RSA, ECDSA or Ed25519, and SHA-2"
        } else if issuer.key.kind == nil {
            flawOfIssuer = "its issuer \(issuer.subject.text) has an unsupported kind of key"
        }
        return false
    }

    // MARK: Rules

    /// A certificate of version 1 cannot say whether it is a CA. As in Java, only a trusted root is
    /// one; otherwise a trusted client could sign for others.
    private static func flaw(asIssuer issuer: ParsedCertificate, isTrusted: Bool) -> String? {
        let isOldRoot = !issuer.canHaveExtensions && isTrusted && issuer.isSelfIssued
        guard issuer.extensions.isAuthority || isOldRoot else { return "is not a CA" }
        return issuer.extensions.keyMaySignCertificates ? nil : "lacks the key usage keyCertSign"
    }

    /// - Parameter authorities: the leaf's CAs, the trusted one first.
    private mutating func flaw(ofPath authorities: [ParsedCertificate]) -> String? {
        for (index, authority) in authorities.enumerated() {
            // A CA's certificate for its own new key does not count.
            let below = authorities.dropFirst(index + 1).filter { !$0.isSelfIssued }
            var flaw = authority.flaw(at: now, as: sides, isTrusted: index == 0)
            let isRoot = index == 0 && authority.isSelfIssued
            if !isRoot, let length = authority.extensions.pathLength, below.count > length {
                flaw = "allows only \(length) CAs below it"
            }
            if flaw == nil, let constraints = authority.extensions.nameConstraints {
                let names = below.flatMap(Self.names) + Self.names(of: leaf) + commonHosts
                flaw = self.flaw(of: names, under: constraints)
            }
            if let flaw { return "the CA \(authority.subject.text) \(flaw)" }
        }
        return CertificatePolicies.areSatisfied(along: authorities.dropFirst() + [leaf])
            ? nil : "a CA requires a certificate policy that the chain lacks"
    }

    private mutating func flaw(
        of names: [AlternativeName],
        under constraints: NameConstraints
    ) -> String? {
        comparisonsLeft -= names.count * constraints.count
        guard comparisonsLeft >= 0 else { return "has too many name constraints for these names" }
        return names.first { !constraints.allows($0) }.map { "may not certify \($0.text)" }
    }

    private static func names(of certificate: ParsedCertificate) -> [AlternativeName] {
        let subject = certificate.subject
        return certificate.extensions.alternativeNames
            + (subject.isEmpty ? [] : [.directory(subject)])
            + subject.emails.map { .email(AlternativeName.text($0.utf8)) }
    }

    /// The leaf's common names that stand for hosts. A client's does only if it looks like one.
    private var commonHosts: [AlternativeName] {
        leaf.commonHosts.filter { sides.contains(.server) || $0.contains(".") && !$0.contains("?") }
            .map { .dns($0) }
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
        if case .rsa(let bits) = key.kind, bits < bitsMin {
            return "has an RSA key of \(bits) bits; at least \(bitsMin) are required"
        }
        if isTrusted, isSelfIssued { return nil }
        if let identifier = extensions.unknownCritical {
            return "has the unknown critical extension \(identifier)"
        }
        return sides.first { !extensions.serves($0) }.map { "is not valid for a \($0)" }
    }

    /// Without any alternative name, the common names stand for hosts.
    var commonHosts: [String] {
        guard extensions.alternativeNames.isEmpty else { return [] }
        return subject.commonNames.map { AlternativeName.text($0.utf8) }
    }
}
