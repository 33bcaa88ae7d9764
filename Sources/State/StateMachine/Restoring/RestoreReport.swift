internal import Bytes

/// What a restore does not take as the snapshot has it, and why it must not take place at all.
public struct RestoreReport: Sendable {
    /// Names of one kind, of which only the first are kept.
    public struct Names: Sendable, CustomStringConvertible {
        public private(set) var count = 0
        fileprivate private(set) var first: [String] = []

        mutating func add(_ name: [UInt8], limit: Int = RestoreLimits.refusedNamesMax) {
            count += 1
            guard first.count < limit else { return }
            let isLong = name.count > RestoreLimits.reportedNameBytesMax
            let start = ByteString(Array(name.prefix(RestoreLimits.reportedNameBytesMax)))
            first.append(start.text + (isLong ? "..." : ""))
        }

        public var description: String {
            first.joined(separator: ", ")
                + (count > first.count ? " and \(count - first.count) more" : "")
        }
    }

    enum Fate: String, CaseIterable {
        case doubted = "left out, since it may have been deleted"
        case deleted = "stays deleted"
        case changed = "keeps its later form"
        case relisted = "keeps its later access list"
        case unchecked = "has the snapshot's access list, since its last one is unknown"
        case cut = "has only the first entries of its later access list"

        static let ofZnodes: [Fate] = [.relisted, .unchecked, .cut]
    }

    private var fates: [Fate: Names] = [:]
    /// The znodes of whose lists none is the narrowest.
    var conflicts = Names()
    /// The deleted znodes whose last list the later state does not know.
    var forgotten = Names()
    /// The znodes to which level 14 would give another list than `ListRule` does.
    var overruled = Names()
    /// See `StateView.countDisplaced`.
    var displacedCount = 0
    /// Whether level 14 would raise the index to 16 digits.
    var lengthensIndex = false

    public init() {}

    mutating func add(_ fate: Fate, _ kind: String, _ name: ByteString) {
        let limit =
            Fate.ofZnodes.contains(fate)
            ? RestoreLimits.reportedZnodesMax : TokenTable.objectsMax
        fates[fate, default: Names()].add(Array("\(kind) ".utf8) + name.bytes, limit: Int(limit))
    }

    mutating func forget(_ fate: Fate) { fates[fate] = nil }

    /// A line for each object that differs from the snapshot.
    public var lines: [String] {
        Fate.allCases.flatMap { fate -> [String] in
            guard let names = fates[fate] else { return [] }
            let rest = names.count - names.first.count
            // A second decision may name an object again.
            var seen: Set<String> = []
            let distinct = names.first.filter { seen.insert($0).inserted }
            return (distinct + (rest > 0 ? ["\(rest) more"] : [])).map { "\(fate.rawValue): \($0)" }
        }
    }

    /// Why the restore must not take place, and what to do instead; nil if it may.
    public var refusal: String? {
        if lengthensIndex {
            return "at level 14 another cluster's snapshot gets indexes of 16 digits, which stop "
                + "clients in Lua for good. Upgrade all servers first and do not hold the level, "
                + "or restore it as a new cluster with --data-dir"
        }
        if displacedCount > 0 {
            return "an earlier restore has removed \(displacedCount) of the snapshot's tokens, "
                + "policies and roles, which had another form by then, so this one could undo a "
                + "revocation. Restore a snapshot from after those changes, or give "
                + "--revive-tokens (?revive-tokens) and repeat all revocations since the snapshot"
        }
        if overruled.count > 0 {
            return "at level 14 these znodes would get the snapshot's data with their present "
                + "access lists, which grant more: \(overruled). Upgrade all servers first and do "
                + "not hold the level, or give --revive-tokens (?revive-tokens) and repeat all "
                + "revocations since the snapshot"
        }
        var reasons: [String] = []
        if conflicts.count > 0 {
            reasons.append(
                "the snapshot's access list and the present one, or the one with which the znode "
                    + "was deleted, each grant something that the other "
                    + "does not, at \(conflicts). For these znodes, --lists present "
                    + "(?lists=present) shows the snapshot's data to those who have access now, "
                    + "and --lists snapshot (?lists=snapshot) gives access back to those who had it"
            )
        }
        if forgotten.count > 0 {
            reasons.append(
                "the cluster does not know the whole access lists with which these znodes were "
                    + "deleted: \(forgotten). With --lists snapshot (?lists=snapshot) they return "
                    + "with the snapshot's lists, which may grant more; --lists present takes "
                    + "what is known of the last ones"
            )
        }
        return reasons.isEmpty ? nil : reasons.joined(separator: "; and ")
    }
}
