package import Bytes
package import ConsulACL
import Settings
package import TextFormats

/// Parses the rules of an ACL policy. As in Consul, the case of keys and levels does not matter,
/// and unknown keys are ignored. An attribute may be repeated only with the same value, since a
/// reader could not tell which value applies.
package struct PolicyParser: Sendable {
    /// The rules as Consul reads them, which lack the misplaced ones.
    package private(set) var rules: [AccessRule] = []
    /// The first rule that a wrong brace has put where it is ignored. A new text with one is
    /// refused, while a policy that Consul has stored keeps its effect.
    package private(set) var misplacement: PolicyError?
    /// Describes the first rule that is valid, but does not do what its author probably expects.
    package private(set) var warning: String?
    private var nameBytes = 0
    /// The access levels given for resources that have no names, such as `operator`.
    private var settings: [AccessRight.Resource: (word: String, place: SourceValue)] = [:]

    private static let keywords = AccessRight.Resource.allCases.filter { $0 != .intention }.flatMap
    {
        $0.hasNames ? [$0.rawValue, "\($0.rawValue)_prefix"] : [$0.rawValue]
    }
    /// The blocks of Consul Enterprise that hold rules.
    package static let scopes = ["namespace", "namespace_prefix", "partition", "partition_prefix"]

    /// The rules of a new text.
    package static func parse(_ text: ByteString) throws(PolicyError) -> [AccessRule] {
        let parser = try PolicyParser(text)
        if let error = parser.misplacement { throw error }
        return parser.rules
    }

    package init(_ text: ByteString) throws(PolicyError) {
        guard let decoded = text.bytes.isEmpty ? "" : FileText.decode(text.bytes) else {
            throw Self.syntaxError("the text is not UTF-8", at: TextPosition())
        }
        let source: SourceValue
        do {
            source = try HCLParser.parse(decoded, keepsRepeats: true)
        } catch { throw Self.syntaxError(error.reason, at: error.position) }
        for member in try Self.members(of: source, named: "the policy") { try read(member) }
        for resource in AccessRight.Resource.allCases {
            guard let (word, value) = settings[resource], !word.isEmpty else { continue }
            guard let level = Self.level(word, of: resource) else {
                throw Self.invalid(resource.rawValue, shown: "\"\(word)\"", of: resource, at: value)
            }
            rules.append(AccessRule(resource, level))
        }
    }

    private mutating func read(_ member: SourceValue.Member) throws(PolicyError) {
        let key = Self.folded(member.name)
        let isPrefix = key.hasSuffix("_prefix")
        let stem = isPrefix ? String(key.dropLast("_prefix".count)) : key
        guard let resource = AccessRight.Resource(rawValue: stem), resource != .intention else {
            return ignore(member)
        }
        guard resource.hasNames else {
            if isPrefix { return ignore(member) }
            let word = try Self.word(of: member.value, named: key, after: settings[resource]?.word)
            settings[resource] = (word, member.value)
            return
        }
        for named in try Self.members(of: member.value, named: key) {
            let name = ByteString(named.name)
            if name.bytes.last == UInt8(ascii: "*") {
                warn(
                    at: named,
                    "* is not a wildcard in a rule's name; for all names that begin with app/, "
                        + "write a prefix rule such as key_prefix \"app/\""
                )
            } else if resource == .key, name.bytes.first == UInt8(ascii: "/") {
                warn(at: named, "keys do not usually begin with a slash; remove it from the rule")
            } else if !isPrefix, name.bytes.isEmpty || name.bytes.last == UInt8(ascii: "/") {
                let shown = name.quotedStart
                warn(
                    at: named,
                    "\(key) \(shown) applies only to exactly that name; for all names that begin "
                        + "with it, write \(key)_prefix \(shown)"
                )
            }
            for body in named.value.elements {
                nameBytes += name.bytes.count
                guard rules.count < PolicyLimits.rulesMax, nameBytes <= PolicyLimits.nameBytesMax
                else {
                    throw Self.syntaxError("too many rules; split the policy", at: body.position)
                }
                try readRule(body, kind: key) { field, level in
                    let target = field == "policy" ? resource : .intention
                    return AccessRule(target, name: name, isPrefix: isPrefix, level: level)
                }
            }
        }
    }

    private mutating func ignore(_ member: SourceValue.Member) {
        let keyword = ByteString(member.name).quotedStart
        if Self.isLevel(member) || member.value.innerMembers.contains(where: Self.isLevel) {
            return misplace(member, "outside the block that it belongs to")
        }
        if let denial = Self.find(in: member.value, where: Self.isDenyingRule) {
            return misplace(denial, "inside \(keyword), which is ignored")
        }
        guard warning == nil else { return }
        let advice =
            Self.scopes.contains(Self.folded(member.name))
            ? "; Roost has no namespaces or partitions, so move its rules out of it"
            : NearestName.find(member.name, in: Self.keywords).map { "; did you mean \($0)?" }
        warn(at: member, "the unknown rule \(keyword) allows and denies nothing\(advice ?? "")")
    }

    private mutating func ignore(_ member: SourceValue.Member, inRule kind: String) {
        func isRule(_ inner: SourceValue.Member) -> Bool {
            Self.keywords.contains(Self.folded(inner.name))
                || inner.value.innerMembers.contains(where: Self.isLevel)
        }
        if let rule = isRule(member) ? member : Self.find(in: member.value, where: isRule) {
            return misplace(rule, "inside a \(kind) rule")
        }
        guard warning == nil else { return }
        warn(at: member, "\(ByteString(member.name).quotedStart) has no effect in a \(kind) rule")
    }

    private mutating func misplace(_ member: SourceValue.Member, _ place: String) {
        guard misplacement == nil else { return }
        let name = ByteString(member.name).quotedStart
        let reason = "\(name) stands \(place), and so has no effect; check the braces"
        misplacement = Self.syntaxError(reason, at: member.position)
    }

    /// Whether the member has the form of the field that gives a rule its level.
    private static func isLevel(_ member: SourceValue.Member) -> Bool {
        guard case .text = member.value.content else { return false }
        return ["policy", "intentions"].contains(folded(member.name))
    }

    private static func isDenyingRule(_ member: SourceValue.Member) -> Bool {
        func denies(_ inner: SourceValue.Member) -> Bool {
            if case .text(let word) = inner.value.content { folded(word) == "deny" } else { false }
        }
        return keywords.contains(folded(member.name))
            && (denies(member) || find(in: member.value, where: denies) != nil)
    }

    /// The first member at any depth that passes the test. The parsers limit that depth.
    private static func find(
        in value: SourceValue,
        where test: (SourceValue.Member) -> Bool
    ) -> SourceValue.Member? {
        for member in value.innerMembers {
            if let found = test(member) ? member : find(in: member.value, where: test) {
                return found
            }
        }
        return nil
    }

    private mutating func warn(at member: SourceValue.Member, _ text: String) {
        warning = warning ?? "\(text) (line \(member.value.position.line))"
    }

    /// - Parameter rule: makes the rule of a field, `policy` or `intentions`.
    private mutating func readRule(
        _ body: SourceValue,
        kind: String,
        rule: (_ field: String, AccessRule.Level) -> AccessRule
    ) throws(PolicyError) {
        let subject = rule("policy", .deny)
        var fields: [SourceValue.Member] = []
        if case .block(let members) = body.content { fields = members }
        let known = subject.resource == .service ? ["policy", "intentions"] : ["policy"]
        for member in fields where !known.contains(Self.folded(member.name)) {
            ignore(member, inRule: kind)
        }
        for field in known {
            var found: String?
            var place = body
            for member in fields where Self.folded(member.name) == field {
                found = try Self.word(of: member.value, named: field, after: found)
                place = member.value
            }
            let word = found ?? ""
            if word.isEmpty, field == "intentions" { continue }
            guard let level = Self.level(word, of: subject.resource) else {
                throw Self.invalid(
                    field == "policy" ? kind : "\(kind) intentions",
                    shown: "\"\(word)\" for \"\(subject.name)\"",
                    of: subject.resource,
                    at: place
                )
            }
            rules.append(rule(field, level))
        }
    }

    private static func folded(_ word: String) -> String { word.streamSafe.lowercased() }

    /// The members of a block, or of each block in a list.
    private static func members(
        of value: SourceValue,
        named name: String
    ) throws(PolicyError) -> [SourceValue.Member] {
        var all: [SourceValue.Member] = []
        for element in value.elements {
            guard case .block(let members) = element.content else {
                let form = "\(name) \"NAME\" { policy = \"read\" }"
                throw syntaxError("\(name) needs a block: \(form)", at: element.position)
            }
            all += members
        }
        return all
    }

    /// - Parameter earlier: the value that the attribute has already.
    private static func word(
        of value: SourceValue,
        named name: String,
        after earlier: String?
    ) throws(PolicyError) -> String {
        let given = try word(of: value, named: name)
        guard let earlier, folded(earlier) != folded(given) else { return given }
        let reason = "\(name) was already set to another value; keep one of them"
        throw syntaxError(reason, at: value.position)
    }

    private static func word(
        of value: SourceValue,
        named name: String
    ) throws(PolicyError) -> String {
        switch value.content {
        case .text(let text), .number(let text): return text
        case .null: return ""
        case .flag, .list, .block:
            throw syntaxError("\(name) needs a text: \(name) = \"read\"", at: value.position)
        }
    }

    private static func levels(of resource: AccessRight.Resource) -> [AccessRule.Level] {
        resource == .key ? AccessRule.Level.allCases : [.read, .write, .deny]
    }

    private static func level(
        _ word: String,
        of resource: AccessRight.Resource
    ) -> AccessRule.Level? {
        let word = folded(word)
        return levels(of: resource).first { $0.word == word }
    }

    private static func invalid(
        _ kind: String,
        shown: String,
        of resource: AccessRight.Resource,
        at value: SourceValue
    ) -> PolicyError {
        let words = levels(of: resource).map(\.word).joined(separator: ", ")
        let line = value.position.line
        return PolicyError(
            description: "Invalid \(kind) policy: \(shown) in line \(line); write one of \(words)"
        )
    }

    private static func syntaxError(_ reason: String, at position: TextPosition) -> PolicyError {
        let place = "\(position.line):\(position.column)"
        return PolicyError(description: "Failed to parse ACL rules: At \(place): \(reason)")
    }
}

extension SourceValue {
    /// The members of a block, or of each block in a list; none for other values.
    package var innerMembers: [Member] {
        switch content {
        case .block(let members): members
        case .list(let elements): elements.flatMap(\.innerMembers)
        case .text, .number, .flag, .null: []
        }
    }
}
