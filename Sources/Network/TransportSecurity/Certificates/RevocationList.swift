import OpenSSL

/// The certificates that are refused although a trusted CA has issued them. They are named by
/// serial number and issuer, which the CA has signed. A fingerprint would not do: the holder of a
/// certificate can change its ECDSA signature into another valid one.
package struct RevocationList: Equatable, Sendable {
    /// The issuers for each serial number. An empty name stands for every issuer.
    private var issuers: [String: Set<String>] = [:]
    /// By holder, in lower case.
    private var retirements: [String: Set<Retirement>] = [:]

    package init() {}

    /// Whether no CA can be on the list.
    var isEmpty: Bool { issuers.isEmpty }

    /// - Parameter serial: as `CertificateFacts` writes it.
    package mutating func insert(serial: String, issuer: String) {
        issuers[serial, default: []].insert(issuer)
    }

    package mutating func insert(_ retirement: Retirement) {
        retirements[retirement.holder.lowercased(), default: []].insert(retirement)
    }

    mutating func formUnion(_ other: RevocationList) {
        issuers.merge(other.issuers) { $0.union($1) }
        retirements.merge(other.retirements) { $0.union($1) }
    }

    package func contains(serial: String, issuer: String) -> Bool {
        issuers[serial].map { $0.contains("") || $0.contains(issuer) } ?? false
    }

    func contains(_ certificate: CertificateFacts) -> Bool {
        let (serial, issuer) = (certificate.serial, certificate.issuer)
        return contains(serial: serial, issuer: issuer)
            || certificate.holders.contains { holder in
                // The case of a DNS name does not matter, but that of a common name does.
                let isHost = certificate.names.contains { "programs/\($0)" == holder }
                return retirements[holder.lowercased(), default: []].contains {
                    (isHost || $0.holder == holder) && $0.ends(serial: serial, issuer: issuer)
                }
            }
    }

    func contains(_ name: IssuedName) -> Bool { contains(serial: name.serial, issuer: name.issuer) }
}

/// What a revocation names of a certificate.
package struct IssuedName: Hashable, Sendable {
    package let serial: String
    package let issuer: String
}

extension IssuedName {
    init(_ certificate: ParsedCertificate) {
        serial = CertificateFacts.serial(of: certificate)
        issuer = certificate.issuer.text
    }
}
