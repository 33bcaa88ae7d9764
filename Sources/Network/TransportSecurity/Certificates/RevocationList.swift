import OpenSSL

/// The certificates that are refused although a trusted CA has issued them. They are named by
/// serial number and issuer, which the CA has signed. A fingerprint would not do: the holder of a
/// certificate can change its ECDSA signature into another valid one.
package struct RevocationList: Equatable, Sendable {
    /// The issuers for each serial number. An empty name stands for every issuer.
    private var issuers: [String: Set<String>] = [:]

    package init() {}

    var isEmpty: Bool { issuers.isEmpty }

    /// - Parameter serial: as `CertificateFacts` writes it.
    package mutating func insert(serial: String, issuer: String) {
        issuers[serial, default: []].insert(issuer)
    }

    mutating func formUnion(_ other: RevocationList) {
        issuers.merge(other.issuers) { $0.union($1) }
    }

    package func contains(serial: String, issuer: String) -> Bool {
        issuers[serial].map { $0.contains("") || $0.contains(issuer) } ?? false
    }

    func contains(_ certificate: CertificateFacts) -> Bool {
        contains(serial: certificate.serial, issuer: certificate.issuer)
    }

    func contains(_ name: IssuedName) -> Bool { contains(serial: name.serial, issuer: name.issuer) }
}

/// What a revocation names of a certificate.
struct IssuedName: Hashable, Sendable {
    let serial: String
    let issuer: String
}

extension IssuedName {
    init(_ certificate: ParsedCertificate) {
        serial = CertificateFacts.serial(of: certificate)
        issuer = certificate.issuer.text
    }
}
