import Bytes
import TextFormats

/// Whether a cluster is well, and if not, what is wrong and what to do: /v1/roost/overview, which
/// the console and `roost status` show.
///
/// This code is pure: it turns the members' reports into JSON. It must never fail, since operators
/// rely on it during outages.
///
/// Map: `MemberReading` (what is known of a member), `OwnReport` (what it says of itself),
/// `LinkReport` (its links, and their errors), `Diagnosis` (each `Finding`), `Absence` (why a
/// member is not heard), `LinkDiagnosis` (links that are slow or broken), `ACLAgreement` and
/// `ClockAgreement` (whether members differ), `OverviewLimits`. `HistoryReach` and `BackupReach`
/// say how far back a member can go. `FillableLimit` is the table of the limits that can fill up.
/// `SetupDiagnosis` finds missing checksums, refused servers and restricted snapshots.
package struct Overview: Sendable {
    package var viewer: String
    /// The leader that the viewer knows; empty if it knows none.
    package var leader = ""
    package var term: UInt64 = 0
    package var commitIndex: UInt64 = 0
    package var level: UInt64 = 0
    /// The names of the released members that keep the level from rising.
    package var levelHolders: [String] = []
    package var members: [MemberReading] = []
    /// The members that Raft does not count at present: autopilot has released them, or they left.
    package var released: [MemberReading] = []
    /// Whether `members` has what the leader knows of them.
    package private(set) var hasLeadersView = false
    /// The numbers of things in the state, by their names in the response; empty if unknown.
    package var counts: [(name: String, count: UInt64)] = []
    package var imported = ImportedNodes()
    /// Whether the viewer refuses snapshots to other machines only because a znode is closed.
    package var areSnapshotsKeptLocal = false
    /// The failure tolerance as the leader reports it.
    private var leadersTolerance: Int?
    /// Why there is no cluster to describe. If set, it is the only finding.
    private var obstacle: Finding?

    package init(viewer: String) { self.viewer = viewer }

    /// The overview of a server that is still waiting for its cluster.
    package static func withoutCluster(viewer: String, reason: String) -> Overview {
        var overview = Overview(viewer: viewer)
        overview.obstacle = Finding(
            "no-cluster",
            .critical,
            member: viewer,
            text: "\(viewer) is not in a cluster yet: \(reason).",
            advice: "If it waits for other servers, start them, and check their addresses in "
                + "--cluster, --join or --retry-join, and the number in --bootstrap-expect."
        )
        return overview
    }

    /// The overview of an agent that reaches no server. It names no node, since the reader's rights
    /// are unchecked.
    package static func withoutServers(reason: String) -> Overview {
        var overview = Overview(viewer: "")
        overview.obstacle = Finding(
            "no-server",
            .critical,
            text: "This agent reaches no server: \(reason).",
            advice: "Check that the servers run, and that this machine reaches their peer ports."
        )
        return overview
    }

    /// Takes the members from the body of /v1/roost/members. That is the leader's view if there is
    /// a leader.
    package mutating func add(memberList body: [UInt8]) {
        guard let list = JSONValue(report: body), case .array(let rows)? = list.value(of: "Members")
        else { return }
        leader = list.text("Leader")
        hasLeadersView = !leader.isEmpty && leader == list.text("AsSeenBy")
        (term, commitIndex) = (list.number("Term") ?? 0, list.number("CommitIndex") ?? 0)
        leadersTolerance = list.number("FailureTolerance").map(Int.init(clamping:))
        members = rows.map { MemberReading(row: $0, isOfLeader: hasLeadersView) }
    }

    /// How many more voters may fail.
    var failureTolerance: Int {
        if let leadersTolerance { return leadersTolerance }
        let voters = members.filter(\.isVoter)
        return max(0, voters.count(where: \.isServing) - (voters.count / 2 + 1))
    }

    /// The critical findings, then the warnings.
    var findings: [Finding] {
        if let obstacle { return [obstacle] }
        let all =
            Diagnosis(self).findings + members.flatMap(\.reachFindings) + limitFindings
            + imported.findings + SetupDiagnosis(cluster: self).findings
        return all.filter { $0.severity == .critical } + all.filter { $0.severity == .warning }
    }

    /// What is wrong with the members, as sentences to follow a refusal; empty if nothing is.
    package var troubles: String {
        let versions = Dictionary(members.map { ($0.name, $0.report?.version ?? "") }) { first, _ in
            first
        }
        return Diagnosis(self).findings.filter { !$0.member.isEmpty }.map { finding in
            let version = versions[finding.member] ?? ""
            return version.isEmpty ? finding.text : "\(finding.text) It runs version \(version)."
        }.joined(separator: " ")
    }

    package var json: [UInt8] {
        let findings = findings
        var json = JSONWriter()
        json.beginObject()
        json.member("Health", Finding.health(of: findings))
        json.member("Summary", ByteString(summary(findings)))
        json.name("Problems")
        json.beginArray()
        for finding in findings { finding.write(to: &json) }
        json.endArray()
        json.name("Notices")
        json.beginArray()
        for notice in Diagnosis(self).notices { notice.write(to: &json) }
        for notice in SetupDiagnosis(cluster: self).notices { notice.write(to: &json) }
        json.endArray()
        json.member("AsSeenBy", ByteString(viewer))
        json.member("Leader", ByteString(leader))
        json.member("Term", term)
        json.member("CommitIndex", commitIndex)
        json.member("Level", level)
        json.member("FailureTolerance", failureTolerance)
        for (name, list) in [("Members", members), ("Released", released)] {
            json.name(name)
            json.beginArray()
            for member in list {
                let health = Finding.health(of: findings.filter { $0.member == member.name })
                member.write(health: health, isLeader: member.name == leader, to: &json)
            }
            json.endArray()
        }
        writeOpenPorts(to: &json)
        writeCounts(to: &json)
        json.endObject()
        return json.bytes
    }

    private func summary(_ findings: [Finding]) -> String {
        if let first = findings.first, first.member.isEmpty || members.isEmpty { return first.text }
        let ofServingMembers = members.flatMap(\.reachFindings) + limitFindings
        if let first = findings.first, findings.allSatisfy(ofServingMembers.contains) {
            return first.text
        }
        let count = members.count { member in !findings.contains { $0.member == member.name } }
        let all = members.count + released.count
        if all == 1, count == 1 { return "\(leader) is healthy, and is the only server." }
        return "\(count) of \(all) servers \(count == 1 ? "is" : "are") healthy; "
            + "\(leader) leads."
    }

    private func writeOpenPorts(to json: inout JSONWriter) {
        json.name("OpenPorts")
        json.beginArray()
        for member in members {
            for text in member.report?.openPorts ?? [] {
                json.beginObject()
                json.member("Member", ByteString(member.name))
                json.member("Text", ByteString(text))
                json.endObject()
            }
        }
        json.endArray()
    }

    private func writeCounts(to json: inout JSONWriter) {
        json.name("Counts")
        if counts.isEmpty { return json.null() }
        json.beginObject()
        for (name, count) in counts { json.member(name, count) }
        json.endObject()
    }
}

/// Limits of the overview.
package enum OverviewLimits {
    /// How long an overview is cached.
    package static let ageMillisecondsMax: Int64 = 1_000
    /// How long it is taken for granted that the catalog has no imported nodes.
    package static let importedNodesMilliseconds: Int64 = 30_000
    /// The most nodes that a finding names.
    static let namedNodesMax = 50
    /// Timeout of the requests to the members.
    package static let responseMilliseconds: Int64 = 1_000
    /// Timeout of the second request to a member that the leader hears, but that gave no report.
    package static let retryMilliseconds: Int64 = 2_000
    /// A mean flush of this length is worth a notice, and one of the second length is a problem.
    static let slowFlushMilliseconds: UInt64 = 100
    static let harmfulFlushMilliseconds: UInt64 = 500
    /// A standard error that takes no line for this long is a problem.
    static let blockedLogMilliseconds: UInt64 = 5_000
    /// A link is worth a notice if its round trip is this long, or if it has sent this many packets
    /// again within the seconds. Delayed acknowledgments alone can add 40 ms.
    static let slowRoundTripMilliseconds: UInt64 = 75
    static let resentPacketsMin: UInt64 = 5
    package static let resendSeconds = 10
    /// For how long after connecting a link's small packets are worth a notice.
    static let smallPacketsMilliseconds: UInt64 = 120_000
    /// A member is unreachable if the leader has not heard from it for this long. The shorter time
    /// applies if the member has not responded to the request for its report either.
    static let silenceMilliseconds: UInt64 = 5_000
    static let confirmedSilenceMilliseconds: UInt64 = 1_000
    /// A history is short if it lacks more than one part in this many of the configured time.
    static let historyShortfallOneIn: UInt64 = 10
    /// A backup is old if its log is this far behind, or its snapshot is overdue by this long.
    static let backupLagSeconds: UInt64 = 60
    static let snapshotDelaySeconds: UInt64 = 600
    static let lagEntriesMax: UInt64 = 10_000
    /// A disk is short of space if what is free is below both of these limits.
    static let freeDiskPercentMin: UInt64 = 10
    static let freeDiskBytesMin: UInt64 = 10 << 30
    /// A `FillableLimit` is a problem from the first share on. Below the second, the log says that
    /// it has room again.
    static let nearLimitPercent = 80.0
    static let relievedLimitPercent = 70.0
    static let jsonDepthMax = 8
}

extension JSONValue {
    init?(report bytes: [UInt8]) {
        let depth = OverviewLimits.jsonDepthMax
        guard let value = try? JSONParser.parse(bytes.rawSpan, depthMax: depth) else { return nil }
        self = value
    }

    func text(_ name: String) -> String {
        if case .string(let text)? = value(of: name) { text.text } else { "" }
    }

    func number(_ name: String) -> UInt64? {
        if case .number(let digits)? = value(of: name) { UInt64(digits) } else { nil }
    }
}
