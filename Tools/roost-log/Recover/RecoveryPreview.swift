import LogCommands
import Moments
import Raft
import RaftStore
import TextFormats

/// The state that a new cluster would start with, and what may be lost.
struct RecoveryPreview {
    let name: String
    /// The last entry that is included.
    let end: LogIndex
    private(set) var warnings: [String] = []

    private let committed: LogIndex
    private let last: LogIndex
    private let lastTerm: Term
    private let membership: String
    private let others: [String]
    private let isVoter: Bool
    /// A snapshot or state that replaces the end of the log.
    private var received: ReplayOrigin?
    private var uncertain = EntryTally()
    /// The time of the newest command, by its leader's clock; nil if the log has none.
    private var newestTime: Int64?

    init(_ directory: InspectedDirectory, _ replay: Replay, committedOnly: Bool) throws {
        let contents = try directory.log.contents()
        guard let commit = contents.commit, let identity = contents.identity else {
            throw InspectionFailure.noCommit(path: directory.path)
        }
        name = identity.name
        committed = replay.committed
        last = replay.log.last
        lastTerm = commit.lastTerm
        // A state has committed entries only. One that does not follow from the log came from a
        // leader before the node stopped: the log's entries up to there are either in it, or were
        // never committed.
        for base in try ReplayOrigin.all(of: directory) where base.index > replay.committed {
            guard replay.usesDiverged || !base.isDoubtful, try !replay.holds(base) else { continue }
            let damage = try base.damage()
            guard let flaw = damage.first else {
                received = base
                break
            }
            warnings.append("ignored damaged \(base.text) from a leader: \(flaw)")
        }
        end = received?.index ?? (committedOnly ? committed : last)
        let known = contents.memberships.last?.membership
        membership = known?.text ?? "unknown"
        isVoter = known?.isVoter(identity.node) ?? false
        others = (contents.bootstrapRecord?.members ?? []).filter { $0.node != identity.node }.map {
            "\($0.name) (\($0.address))"
        }
        try look(directory, contents, usesDiverged: replay.usesDiverged)
        if let applied = directory.state?.applied?.position.index, applied > max(last, end) {
            warnings.append(
                "acknowledged entries are lost: the log ends at \(last.rawValue), and this "
                    + "node had applied up to \(applied.rawValue)"
            )
        }
        if try ForgottenMarker(directory: directory.path).read() != .absent {
            warnings.append(
                "acknowledged entries are lost: the log ends at \(last.rawValue), and this node "
                    + "was still waiting for later ones that it once had; use another survivor "
                    + "if possible"
            )
        }
        if let received {
            warnings.append(
                "using \(received.text) from a leader: the log ends before it, at "
                    + "\(last.rawValue)"
            )
        } else if committed < last, end < last {
            warnings.append("omitted entries may have been acknowledged to clients")
        }
    }

    private mutating func look(
        _ directory: InspectedDirectory,
        _ contents: LogContents,
        usesDiverged: Bool
    ) throws {
        if committed < last {
            var tally = uncertain
            try directory.log.forEachEntry(committed.next...last) { item in
                tally.add(item, EntryFilter())
                return true
            }
            uncertain = tally
        }
        try findNewestTime(directory)
        if let found = try directory.divergence {
            let equal = found.equalAt.rawValue
            warnings.append(
                "state of this node became corrupt between entries \(equal) and "
                    + "\(found.differsAt.rawValue); use another survivor if possible. That state "
                    + "and snapshots after entry \(equal) are "
                    + (usesDiverged ? "used if needed" : "ignored")
            )
        }
        if !isVoter {
            warnings.append("this node was a learner and may be behind the voters")
        }
    }

    /// Finds the time of the newest command among the log's last entries.
    private mutating func findNewestTime(_ directory: InspectedDirectory) throws {
        guard last > .zero else { return }
        let first = LogIndex(last.rawValue - min(last.rawValue - 1, InspectorLimits.newestMax))
        var newest: Int64?
        try directory.log.forEachEntry(first...last) { item in
            if case .entry(let entry) = item,
                let time = DescribedEntry(entry).summary?.timeMilliseconds, time > 0
            {
                newest = time
            }
            return true
        }
        newestTime = newest
    }

    private var uncertainText: String {
        guard committed < last else { return "none" }
        let kinds = uncertain.kinds.sorted { $0.key < $1.key }.map { kind, count in
            "\(count.entries) \(kind)"
        }
        return "\(last.rawValue - committed.rawValue), up to \(last.rawValue): "
            + kinds.joined(separator: ", ")
    }

    private var takenText: String {
        if let received { return received.text }
        return end == last ? "all entries, up to \(end.rawValue)" : "up to \(end.rawValue)"
    }

    private var lossText: String {
        if received != nil {
            return "entries after \(end.rawValue) that only other nodes have"
        }
        guard let newestTime else { return "entries that only other nodes have" }
        let minutes = max(0, TimeText.nowMilliseconds - newestTime) / 60_000
        return "entries after \(last.rawValue) that only other nodes have; last entry of "
            + "\(TimeText.text(milliseconds: newestTime)) (\(minutes) minutes ago)"
    }

    var rows: [[String]] {
        [
            ["node", name], ["membership", membership],
            [
                "other initial voters",
                others.isEmpty ? "none known" : others.joined(separator: ", "),
            ],
            ["committed", "up to \(committed.rawValue)"],
            ["not known to be committed", uncertainText],
            ["last entry", "\(last.rawValue) of term \(lastTerm.rawValue)"],
            ["to recover", takenText], ["may be lost", lossText],
        ]
    }

    func write(to json: inout JSONWriter) {
        json.member("name", name)
        json.member("membership", membership)
        json.member("others", texts: others)
        json.member("committed", committed.rawValue)
        json.member("last", last.rawValue)
        json.member("lastTerm", lastTerm.rawValue)
        json.member("taken", end.rawValue)
        json.member("uncertain", last.rawValue - committed.rawValue)
        if let newestTime { json.member("newestTime", TimeText.text(milliseconds: newestTime)) }
        json.member("warnings", texts: warnings)
    }
}
