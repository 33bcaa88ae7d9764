import SwiftASN1

/// A GeneralName (RFC 5280, 4.2.1.6).
enum AlternativeName: Sendable {
    case email(String)
    case dns(String)
    case directory(CertificateName)
    case uri(String)
    /// An IP address. In a constraint, its mask follows it.
    case address([UInt8])
    /// An otherName by its type, such as Windows' user principal name; any further form by its tag.
    case other(form: String)

    init(_ node: ASN1Node) throws {
        switch node.contextTag {
        case 0: self = .other(form: try node.child(0).dotted)
        case 1: self = .email(Self.text(node.octets))
        case 2: self = .dns(Self.text(node.octets))
        case 4: self = .directory(try CertificateName(node.child(0)))
        case 6: self = .uri(Self.text(node.octets))
        case 7: self = .address(node.octets)
        case let tag?: self = .other(form: "\(tag)")
        case nil: throw ASN1Node.invalid
        }
    }

    /// Decodes a name to lower case. All but visible ASCII becomes "?", which no host's name has.
    static func text(_ bytes: some Sequence<UInt8>) -> String {
        let visible = bytes.map { (0x21...0x7e).contains($0) ? $0 : UInt8(ascii: "?") }
        return String(decoding: visible, as: UTF8.self).lowercased()
    }

    fileprivate var form: String {
        switch self {
        case .email: "email"
        case .dns: "DNS"
        case .directory: "directory"
        case .uri: "URI"
        case .address: "IP"
        case .other(let form): form
        }
    }

    /// The name as messages show it.
    var text: String {
        switch self {
        case .email(let text), .dns(let text), .uri(let text):
            String(text.prefix(SecurityLimits.shownCharactersMax))
        case .directory(let name): name.text
        case .address(let bytes): CertifiedHosts.text(ofAddress: bytes) ?? "an invalid address"
        case .other(let form): "a name of type \(form.prefix(SecurityLimits.shownCharactersMax))"
        }
    }
}

/// The names that a CA may certify (RFC 5280, 4.2.1.10).
struct NameConstraints: Sendable {
    /// The subtrees, by their form.
    private var permitted: [String: [AlternativeName]] = [:]
    private var excluded: [String: [AlternativeName]] = [:]
    private(set) var count = 0

    init(_ node: ASN1Node) throws {
        for list in try node.elements {
            for subtree in list.children {
                let tree = try AlternativeName(subtree.child(0))
                count += 1
                switch list.contextTag {
                case 0: permitted[tree.form, default: []].append(tree)
                case 1: excluded[tree.form, default: []].append(tree)
                default: throw ASN1Node.invalid
                }
            }
        }
    }

    /// A name that cannot be compared with the constraints of its form is not allowed.
    func allows(_ name: AlternativeName) -> Bool {
        let isPermitted = permitted[name.form]?.contains { Self.isWithin(name, $0) == true }
        let isExcluded = excluded[name.form]?.contains {
            Self.isWithin(name, $0) != false || Self.wildcard(name, covers: $0)
        }
        return isPermitted != false && isExcluded != true
    }

    /// Whether the name lies in the subtree, or nil if the two cannot be compared.
    private static func isWithin(_ name: AlternativeName, _ tree: AlternativeName) -> Bool? {
        switch (name, tree) {
        case (.dns(let host), .dns(let domain)): return isWithin(host: host, domain, orBelow: true)
        case (.directory(let name), .directory(let tree)): return name.isWithin(tree)
        case (.email(let mailbox), .email(let tree)):
            guard let at = mailbox.lastIndex(of: "@") else { return nil }
            if tree.dropFirst().contains("@") { return mailbox == tree }
            return isWithin(host: mailbox[at...].dropFirst(), String(tree.trimmingPrefix("@")))
        case (.uri(let uri), .uri(let domain)):
            return host(of: uri).map { isWithin(host: $0, domain) }
        case (.address(let address), .address(let range)):
            let plain = address.starts(with: mappedPrefix) ? Array(address.dropFirst(12)) : address
            guard range.count == 2 * plain.count else { return false }
            return plain.indices.allSatisfy {
                (plain[$0] ^ range[$0]) & range[plain.count + $0] == 0
            }
        default: return nil
        }
    }

    /// The prefix of an IPv4-mapped IPv6 address.
    private static let mappedPrefix = [UInt8](repeating: 0, count: 10) + [0xff, 0xff]

    /// A domain with a dot before it stands for the hosts below it, and an empty one for all.
    private static func isWithin(
        host: some StringProtocol,
        _ domain: String,
        orBelow: Bool = false
    ) -> Bool {
        let (labels, tree) = (CertifiedHosts.labels(of: host), CertifiedHosts.labels(of: domain))
        guard labels.reversed().starts(with: tree.reversed()) else { return false }
        if domain.hasPrefix(".") { return labels.count > tree.count }
        return orBelow || tree.isEmpty || labels.count == tree.count
    }

    private static func wildcard(_ name: AlternativeName, covers tree: AlternativeName) -> Bool {
        guard case (.dns(let pattern), .dns(let domain)) = (name, tree) else { return false }
        return !domain.hasPrefix(".") && CertifiedHosts.pattern(pattern, matches: domain)
    }

    private static func host(of uri: String) -> Substring? {
        guard let slashes = uri.firstRange(of: "://") else { return nil }
        let authority = uri[slashes.upperBound...].prefix { !"/?#".contains($0) }
        let host = authority.split(separator: "@").last?.prefix { $0 != ":" }
        return host?.isEmpty == false && host?.first != "[" ? host : nil
    }
}
