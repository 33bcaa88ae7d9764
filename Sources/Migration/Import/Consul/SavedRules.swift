internal import Bytes
internal import ConsulACL
internal import ConsulProtocol
internal import Crypto
internal import LogCommands
internal import TextFormats

/// Parses the ACL rules in a snapshot.
enum SavedRules {
    /// The rules that Consul has enforced. Like Consul, it ignores a misplaced one.
    /// - Throws: if the text is invalid, or uses features of Consul Enterprise that would be
    ///   ignored here.
    static func parsed(
        _ text: ByteString,
        isEnterprise: Bool = false
    ) throws(DecodeError) -> PolicyParser {
        let parser: PolicyParser
        do throws(PolicyError) { parser = try PolicyParser(text) } catch {
            throw DecodeError(error.description)
        }
        guard isEnterprise, let source = try? HCLParser.parse(text.text, keepsRepeats: true) else {
            return parser
        }
        let top = source.innerMembers
        if let scope = top.first(where: { PolicyParser.scopes.contains($0.name.lowercased()) }) {
            throw DecodeError("it has rules within \(scope.name)")
        }
        let fields = top.flatMap(\.value.innerMembers).flatMap(\.value.innerMembers)
        guard !fields.contains(where: { $0.name.lowercased() == "sentinel" }) else {
            throw DecodeError("it has code for Sentinel")
        }
        return parser
    }

    /// Translates a legacy token's rules to today's syntax. In the old syntax each name was a
    /// prefix, and `keyring` and `operator` were the only resources without names (acl/policy.go).
    static func upgraded(_ text: ByteString) throws(DecodeError) -> (ByteString, [AccessRule]) {
        let rules = try parsed(text).rules.filter { rule in
            rule.resource.hasNames ? !rule.isPrefix : [.keyring, .operator].contains(rule.resource)
        }
        .map { AccessRule($0.resource, name: $0.name, isPrefix: true, level: $0.level) }
        var lines: [String] = []
        for rule in rules {
            // An intention rule follows its service's rule, and must be written inside that rule's
            // block.
            if rule.resource == .intention, let service = lines.popLast() {
                lines.append("\(service.dropLast(2)), intentions = \"\(rule.level.word)\" }")
            } else {
                lines.append(rule.text)
            }
        }
        return (ByteString(lines.joined(separator: "\n")), rules)
    }

    static func emptyPolicy(forLegacy text: ByteString) -> PolicyDefinition {
        let sum = Array(SHA256.hash(data: text.bytes))
        let id = ByteString(UUIDValue(high: sum.rawSpan[word: 0], low: sum.rawSpan[word: 8]).text)
        return PolicyDefinition(
            id: id,
            name: ConsulImport.name(ofLegacyPolicy: id),
            description: "The rules of legacy tokens"
        )
    }
}
