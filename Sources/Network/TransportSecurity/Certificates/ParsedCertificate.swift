import BoringCalls
import SwiftASN1

/// An X.509 certificate (RFC 5280, 4.1). Any kind of key or signature is read; `ChainSearch`
/// decides what counts.
///
///     | signed part | algorithm | signature |
///     signed part: | [0] version? | serial | algorithm | issuer | validity | subject | key |
///                  | [1], [2] unique IDs? | [3] extensions? |
struct ParsedCertificate: Sendable {
    /// The whole certificate in DER.
    let bytes: [UInt8]
    /// Certificates of versions 1 and 2 cannot have extensions.
    let canHaveExtensions: Bool
    let issuer: CertificateName
    let subject: CertificateName
    /// The period of validity, in seconds since 1970.
    let notBefore: Int64
    let notAfter: Int64
    let key: PublicKey
    let extensions: CertificateExtensions
    let algorithm: SignatureAlgorithmID
    private let signedPart: [UInt8]
    private let signature: [UInt8]

    init(_ bytes: [UInt8]) throws {
        self.bytes = bytes
        let top = try DER.parse(bytes).elements
        guard top.count == 3 else { throw ASN1Node.invalid }
        var fields = try top[0].elements
        let version = fields.first?.contextTag == 0 ? try fields.removeFirst().child(0).natural : 0
        guard version <= 2, fields.count >= 6, fields[1].encodedBytes == top[1].encodedBytes else {
            throw ASN1Node.invalid
        }
        canHaveExtensions = version == 2
        issuer = try CertificateName(fields[2])
        notBefore = try fields[3].child(0).seconds
        notAfter = try fields[3].child(1).seconds
        subject = try CertificateName(fields[4])
        key =
            try fields[5].child(0).child(0).dotted == SignatureAlgorithmID.pss
            ? .pssOnly(fields[5].child(1).bits) : .info(Array(fields[5].encodedBytes))
        let listed = try fields.dropFirst(6).filter { $0.contextTag == 3 }.flatMap {
            try $0.child(0).elements
        }
        guard canHaveExtensions || listed.isEmpty else { throw ASN1Node.invalid }
        extensions = try CertificateExtensions(listed)
        algorithm = try SignatureAlgorithmID(fields[1])
        signedPart = Array(top[0].encodedBytes)
        signature = try top[2].bits
    }

    var isSelfIssued: Bool { subject == issuer }

    func isSigned(by issuer: ParsedCertificate) -> Bool {
        guard let scheme = algorithm.scheme else { return false }
        return issuer.key.verifies(signature, of: signedPart, by: scheme)
    }

    /// Why no handshake can be made with its key; nil if one can.
    var handshakeFlaw: String? {
        if case .pssOnly = key { return "has an RSASSA-PSS key; give it a plain RSA key" }
        guard key.kind == nil || key.kind == .ecdsa(bits: 224) else { return nil }
        return "has an unsupported kind of key; use RSA, P-256, P-384, P-521 or Ed25519"
    }
}

/// The AlgorithmIdentifier of a signature.
struct SignatureAlgorithmID: Sendable {
    /// The scheme, or nil if the algorithm is insecure or BoringSSL lacks it.
    let scheme: SignatureScheme?
    private let identifier: String

    static let pss = "1.2.840.113549.1.1.10"
    /// ECDSA with the digest as its parameter: Windows' `AlternateSignatureAlgorithm`.
    private static let specifiedECDSA = "1.2.840.10045.4.3"
    private static let mgf1 = "1.2.840.113549.1.1.8"
    private static let schemes: [String: SignatureScheme] = [
        "1.2.840.113549.1.1.5": .pkcs1(.sha1), "1.3.14.3.2.29": .pkcs1(.sha1),
        "1.2.840.113549.1.1.14": .pkcs1(.sha224), "1.2.840.113549.1.1.11": .pkcs1(.sha256),
        "1.2.840.113549.1.1.12": .pkcs1(.sha384), "1.2.840.113549.1.1.13": .pkcs1(.sha512),
        "1.2.840.10045.4.1": .ecdsa(.sha1), "1.2.840.10045.4.3.1": .ecdsa(.sha224),
        "1.2.840.10045.4.3.2": .ecdsa(.sha256), "1.2.840.10045.4.3.3": .ecdsa(.sha384),
        "1.2.840.10045.4.3.4": .ecdsa(.sha512), "1.3.101.112": .ed25519,
    ]
    private static let digests: [String: SignatureScheme.Digest] = [
        "1.3.14.3.2.26": .sha1, "2.16.840.1.101.3.4.2.4": .sha224,
        "2.16.840.1.101.3.4.2.1": .sha256, "2.16.840.1.101.3.4.2.2": .sha384,
        "2.16.840.1.101.3.4.2.3": .sha512,
    ]
    private static let refused = [
        "1.2.840.113549.1.1.2": "MD2", "1.2.840.113549.1.1.4": "MD5", "1.2.840.10040.4.3": "DSA",
        "2.16.840.1.101.3.4.3.1": "DSA", "2.16.840.1.101.3.4.3.2": "DSA", "1.3.101.113": "Ed448",
    ]

    init(_ node: ASN1Node) throws {
        identifier = try node.child(0).dotted
        switch identifier {
        case Self.pss: scheme = try? Self.pss(parameters: node.child(1))
        case Self.specifiedECDSA: scheme = try? .ecdsa(Self.digest(node.child(1)))
        default: scheme = Self.schemes[identifier]
        }
    }

    /// The algorithm's name in messages, or its identifier.
    var name: String {
        Self.refused[identifier] ?? String(identifier.prefix(SecurityLimits.shownCharactersMax))
    }

    private static func digest(_ node: ASN1Node) throws -> SignatureScheme.Digest {
        guard let digest = digests[try node.child(0).dotted] else { throw ASN1Node.invalid }
        return digest
    }

    /// Reads the parameters of RSASSA-PSS (RFC 4055, 3.1).
    private static func pss(parameters: ASN1Node) throws -> SignatureScheme {
        var (hash, mask) = (SignatureScheme.Digest.sha1, SignatureScheme.Digest.sha1)
        var saltBytes: UInt16 = 20
        for field in try parameters.elements {
            let value = try field.child(0)
            switch field.contextTag {
            case 0: hash = try digest(value)
            case 1 where try value.child(0).dotted == mgf1: mask = try digest(value.child(1))
            case 2: saltBytes = UInt16(clamping: try value.natural)
            case 3 where try value.natural == 1: break
            default: throw ASN1Node.invalid
            }
        }
        return .pss(hash, mask: mask, saltBytes: saltBytes)
    }
}
