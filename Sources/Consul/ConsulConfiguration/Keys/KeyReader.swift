import Settings
import TextFormats

/// A key's value in one source.
struct Assignment: Equatable, Sendable {
    /// The key's path, spelled as in `KnownKeys`.
    let key: String
    var value: SourceValue
    /// Where the value was given: PATH:LINE, or the name of a flag.
    var place: String

    var isList: Bool { KnownKeys.all[key]?.kind == .texts }
}

/// Reads the keys of one file. Unknown keys and wrong types are errors, as in Consul.
struct KeyReader {
    private let file: String
    private(set) var assignments: [Assignment] = []
    private(set) var definitions: [DefinitionSource] = []
    private var renamed: [Assignment] = []
    private var unknown: [(line: Int, path: String)] = []

    init(_ value: SourceValue, file: String) throws(SourceError) {
        self.file = file
        guard case .block(let members) = value.content else { return }
        try read(members, below: "")
        if let first = unknown.first {
            let shown = unknown.prefix(SourceLimits.unknownKeysShownMax)
            let others = shown.dropFirst().map { "; line \($0.line): \(Self.error(for: $0.path))" }
            let rest = unknown.count > shown.count ? "; \(unknown.count - shown.count) more" : ""
            let reason = Self.error(for: first.path) + others.joined() + rest
            throw .invalid(place: "\(file):\(first.line)", reason: reason)
        }
        assignments.removeAll { $0.value.content == .null }
        renamed.removeAll { $0.value.content == .null }
        try LostValues.refuse(among: renamed + assignments)
        let given = Set(assignments.map(\.key))
        assignments += renamed.filter { renamed in
            KnownKeys.all[renamed.key]?.kind == .texts || !given.contains(renamed.key)
        }
    }

    private mutating func read(
        _ members: [SourceValue.Member],
        below prefix: String
    ) throws(SourceError) {
        for member in members {
            let path = prefix + member.name.lowercased()
            let place = "\(file):\(member.position.line)"
            if let key = DefinitionSource.keys[path] {
                definitions += DefinitionSource.all(in: member.value, of: key, file: file)
            } else if path == "config_entries" {
                for block in member.value.elements { try readBlock(block, named: path, at: place) }
            } else if let key = KnownKeys.renamed[path] {
                try check(member.value, of: key, at: place)
                renamed.append(Assignment(key: key, value: member.value, place: place))
            } else if KnownKeys.all[path] != nil {
                try check(member.value, of: path, at: place)
                assignments.append(Assignment(key: path, value: member.value, place: place))
            } else if KnownKeys.blocks.contains(path) {
                try readBlock(member.value, named: path, at: place)
            } else {
                unknown.append((member.position.line, path))
            }
        }
    }

    private mutating func readBlock(
        _ value: SourceValue,
        named path: String,
        at place: String
    ) throws(SourceError) {
        switch value.single.content {
        case .null: return
        case .block(let members): try read(members, below: path + ".")
        case .list: throw .invalid(place: place, reason: "\(path) may be there only once")
        default: throw .invalid(place: place, reason: "\(path) must be a block")
        }
    }

    private func check(
        _ value: SourceValue,
        of key: String,
        at place: String
    ) throws(SourceError) {
        guard value.content != .null, let known = KnownKeys.all[key],
            let expected = known.kind.expectation(insteadOf: value)
        else { return }
        throw .invalid(place: place, reason: "\(key) must be \(expected)")
    }

    private static func error(for path: String) -> String {
        let keys = KnownKeys.all.keys.sorted() + KnownKeys.blocks.sorted()
        let definitions = DefinitionSource.keys.keys.sorted() + ["config_entries"]
        let nearest = NearestName.find(path, in: keys + definitions)
        return "invalid config key \(path)" + (nearest.map { "; did you mean \($0)?" } ?? "")
    }
}
