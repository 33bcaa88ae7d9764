import SwiftASN1

/// The extensions that decide what a certificate is valid for (RFC 5280, 4.2).
struct CertificateExtensions: Sendable {
    private(set) var isAuthority = false
    /// How many CAs may follow below this certificate.
    private(set) var pathLength: Int?
    private(set) var alternativeNames: [AlternativeName] = []
    private(set) var nameConstraints: NameConstraints?
    private(set) var policies = CertificatePolicies()
    private(set) var keyID: [UInt8]?
    private(set) var issuerKeyID: [UInt8]?
    /// The identifier of a critical extension that is not known here.
    private(set) var unknownCritical: String?
    /// The first eight bits of the key usage. This and the next are nil if any use is allowed.
    private var keyUsage: UInt8?
    private var extendedUsages: Set<String>?

    /// The extensions that are accepted without effect: Netscape's type, and where lists of revoked
    /// certificates and issuers are found.
    private static let ignored: Set = ["2.16.840.1.113730.1.1", "2.5.29.31", "1.3.6.1.5.5.7.1.1"]

    init(_ nodes: [ASN1Node]) throws {
        var seen: Set<String> = []
        for node in nodes {
            let fields = try node.elements
            guard (2...3).contains(fields.count) else { throw ASN1Node.invalid }
            let identifier = try fields[0].dotted
            guard seen.insert(identifier).inserted else { throw ASN1Node.invalid }
            let isKnown = try read(identifier) { try BER.parse(fields[fields.count - 1].octets) }
            if !isKnown, fields[1].isTrue {
                unknownCritical = String(identifier.prefix(SecurityLimits.shownCharactersMax))
            }
        }
    }

    /// - Returns: whether the extension is known.
    private mutating func read(_ identifier: String, value: () throws -> ASN1Node) throws -> Bool {
        switch identifier {
        // Key identifiers only choose among issuers, so an invalid one does no harm.
        case "2.5.29.14": keyID = try? value().octets
        case "2.5.29.35": issuerKeyID = try? value().children.first { $0.contextTag == 0 }?.octets
        case "2.5.29.15": keyUsage = try value().bits.first ?? 0
        case "2.5.29.17": alternativeNames = try value().elements.map(AlternativeName.init)
        case "2.5.29.19":
            let fields = try value().elements
            isAuthority = fields.first?.isTrue == true
            // Go has written -1 for no limit.
            let length = fields.first { $0.identifier == .integer && $0.octets != [0xff] }
            pathLength = try length?.natural
        case "2.5.29.30": nameConstraints = try NameConstraints(value())
        case "2.5.29.32": try policies.read(list: value())
        case "2.5.29.33": try policies.read(mappings: value())
        case "2.5.29.36": try policies.read(constraints: value())
        case "2.5.29.54": try policies.read(inhibitAny: value())
        case "2.5.29.37": extendedUsages = Set(try value().elements.map { try $0.dotted })
        default: return Self.ignored.contains(identifier)
        }
        return true
    }

    /// Whether the key usage allows keyCertSign.
    var keyMaySignCertificates: Bool { keyUsage(hasAnyOf: 0x04) }

    /// Whether the key usage allows digitalSignature; for a server, keyEncipherment or keyAgreement
    /// will do.
    func keyMayShakeHands(as side: TLSSide) -> Bool {
        keyUsage(hasAnyOf: side == .client ? 0x80 : 0xa8)
    }

    /// Whether the extended key usage allows this side: by clientAuth, serverAuth, or any.
    func serves(_ side: TLSSide) -> Bool {
        let own = side == .client ? "1.3.6.1.5.5.7.3.2" : "1.3.6.1.5.5.7.3.1"
        return extendedUsages?.isDisjoint(with: [own, "2.5.29.37.0"]) != true
    }

    private func keyUsage(hasAnyOf bits: UInt8) -> Bool { (keyUsage ?? bits) & bits != 0 }
}

/// A side of a TLS connection, which its certificate must be valid for.
package enum TLSSide: Sendable {
    case client
    case server
}
