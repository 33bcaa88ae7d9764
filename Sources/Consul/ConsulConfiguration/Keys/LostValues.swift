import TextFormats

/// Finds the values that a later one replaces within one file, or on the command line. Consul takes
/// the last without a word, even `allow` after `deny`. No error shows a value, which may be secret.
enum LostValues {
    /// Refuses a name that a block repeats with another value.
    /// - Parameters:
    ///   - value: as parsed with its repeats.
    ///   - joinsCollections: whether repeated blocks and lists become one list, as in HCL.
    static func refuse(
        in value: SourceValue,
        file: String,
        joinsCollections: Bool
    ) throws(SourceError) {
        if case .list(let elements) = value.content {
            for element in elements {
                try refuse(in: element, file: file, joinsCollections: joinsCollections)
            }
        }
        guard case .block(let members) = value.content else { return }
        var kept: [String: SourceValue.Member] = [:]
        var replaced: Set<String> = []
        for member in members.reversed() {
            let last = kept[member.name]
            kept[member.name] = last ?? member
            if !joinsCollections || !member.value.isCollection { replaced.insert(member.name) }
            guard let last, replaced.contains(member.name) else {
                try refuse(in: member.value, file: file, joinsCollections: joinsCollections)
                continue
            }
            guard !last.value.covers(member.value) else { continue }
            throw .invalid(
                place: "\(file):\(member.position.line)",
                reason: "\(member.name) is given again in line \(last.position.line), which would "
                    + "replace this value; merge them, or keep one"
            )
        }
    }

    /// Refuses two values of one key, which may have come under different names.
    static func refuse(among assignments: [Assignment]) throws(SourceError) {
        var given: [[String]: (value: SourceValue, place: String)] = [:]
        for assignment in assignments where !assignment.isList {
            let isMap = KnownKeys.all[assignment.key]?.kind == .map
            let parts =
                isMap
                ? assignment.value.members.map { ([assignment.key, $0.name], $0.value) }
                : [([assignment.key], assignment.value)]
            for (path, value) in parts {
                if let earlier = given[path], !value.covers(earlier.value) {
                    throw .invalid(
                        place: earlier.place,
                        reason: "\(path.joined(separator: ".")) is given again at "
                            + "\(assignment.place), with another value; keep one"
                    )
                }
                given[path] = (value, assignment.place)
            }
        }
    }
}

extension SourceValue {
    fileprivate var isCollection: Bool {
        switch content {
        case .list, .block: true
        case .null, .flag, .number, .text: false
        }
    }

    /// Whether this value says everything that the other says.
    fileprivate func covers(_ other: SourceValue) -> Bool {
        switch other.content {
        case .null: return true
        case .flag, .number, .text: return single.content == other.content
        case .list(let others):
            return others.allSatisfy { other in elements.contains { $0.covers(other) } }
        case .block(let others):
            return elements.contains { block in
                others.allSatisfy { other in
                    other.value.content == .null
                        || block.members.contains {
                            $0.name == other.name && $0.value.covers(other.value)
                        }
                }
            }
        }
    }
}
