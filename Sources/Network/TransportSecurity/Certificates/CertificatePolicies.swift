import SwiftASN1

/// What a certificate says of policies (RFC 5280, 4.2.1.4, 5, 11 and 14). Roost asks for no
/// particular policy, but a CA may demand that the chain below it has one in common.
struct CertificatePolicies: Sendable {
    private static let any = "2.5.29.32.0"

    private var listed: Set<String> = []
    /// The issuer's policies, and the subject's that stand for each.
    private var mappings: [String: Set<String>] = [:]
    /// How many more certificates may follow before each rule applies.
    private var untilRequired = Int.max
    private var untilNoMapping = Int.max
    private var untilNoAny = Int.max

    mutating func read(list node: ASN1Node) throws {
        listed = Set(try node.elements.map { try $0.child(0).dotted })
    }

    mutating func read(mappings node: ASN1Node) throws {
        for pair in try node.elements {
            let (issuers, subjects) = (try pair.child(0).dotted, try pair.child(1).dotted)
            guard issuers != Self.any, subjects != Self.any else { throw ASN1Node.invalid }
            mappings[issuers, default: []].insert(subjects)
        }
    }

    mutating func read(constraints node: ASN1Node) throws {
        for field in try node.elements {
            if field.contextTag == 0 { untilRequired = try field.natural }
            if field.contextTag == 1 { untilNoMapping = try field.natural }
        }
    }

    mutating func read(inhibitAny node: ASN1Node) throws { untilNoAny = try node.natural }

    /// RFC 5280, 6.1, with only the lowest row of its tree of policies.
    /// - Parameter path: from the certificate below the trusted one down to the leaf.
    static func areSatisfied(along path: [ParsedCertificate]) -> Bool {
        var valid: Set = [any]
        var (untilRequired, untilNoMapping, untilNoAny) = (Int.max, Int.max, Int.max)
        for (index, certificate) in path.enumerated() {
            let own = certificate.extensions.policies
            let isCounted = !certificate.isSelfIssued || index == path.count - 1
            let keepsAll = own.listed.contains(any) && (untilNoAny > 0 || !isCounted)
            let named = own.listed.filter {
                $0 != any && (valid.contains($0) || valid.contains(any))
            }
            valid = keepsAll ? valid.union(named) : named
            let step = isCounted ? 1 : 0
            if index == path.count - 1 {
                return !valid.isEmpty || min(untilRequired - step, own.untilRequired) > 0
            }
            let mapped = own.mappings.filter { valid.contains($0.key) || valid.contains(any) }
            valid.subtract(mapped.keys)
            if untilNoMapping > 0 { valid.formUnion(mapped.values.joined()) }
            untilRequired = min(untilRequired - step, own.untilRequired)
            untilNoMapping = min(untilNoMapping - step, own.untilNoMapping)
            untilNoAny = min(untilNoAny - step, own.untilNoAny)
        }
        return true
    }
}
