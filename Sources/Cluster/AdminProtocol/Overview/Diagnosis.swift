import LogCommands

/// Finds what is wrong with a cluster.
struct Diagnosis {
    private let cluster: Overview
    private let voters: [MemberReading]
    /// An expired certificate fails every new connection, which explains why members seem absent.
    private let hasExpiredCertificate: Bool

    init(_ cluster: Overview) {
        self.cluster = cluster
        voters = cluster.members.filter(\.isVoter)
        hasExpiredCertificate = cluster.members.compactMap(\.report)
            .contains { $0.hasCertificateExpired && $0.isCertificateForPeers }
    }

    var findings: [Finding] {
        cluster.members.compactMap(certificate(of:))
            + [otherCluster, failedHandshakes, lostMajority ?? leadership, twoVoters, heldLevel]
            .compactMap { $0 }
            + cluster.members.flatMap(findings(of:)) + cluster.released.map(release(of:))
            + ClockAgreement(cluster.members).findings
    }

    /// What an operator should know, although the cluster is well.
    var notices: [Finding] {
        let slowDisks = cluster.members.compactMap(slowDisk(of:)).filter { $0.severity == .info }
        return delayedLocks + heldClients + slowDisks + LinkDiagnosis(cluster).notices
            + cluster.members.compactMap(longWork(of:)) + heldExpiries
    }

    /// The leader's clocks decide when the minute after a restore ends.
    private var delayedLocks: [Finding] {
        guard let report = cluster.members.first(where: { $0.name == cluster.leader })?.report
        else { return [] }
        let (keys, znodes) = (report.keyDelaySeconds, report.znodeDelaySeconds)
        let kinds = [(keys, "lock on a key"), (znodes, "ephemeral znode")].filter { $0.0 > 0 }
        if kinds.isEmpty { return [] }
        let refused = kinds.map(\.1).joined(separator: " or ")
        return [
            Finding(
                "locks-delayed",
                .info,
                text: "The cluster was restored, and grants no new \(refused) for another "
                    + "\(max(keys, znodes)) s.",
                advice: "Wait. This gives the holders of locks that the restored data lacks the "
                    + "time to stop. All other requests are served."
            )
        ]
    }

    private var heldExpiries: [Finding] {
        cluster.members.flatMap { $0.report?.expiryHolders ?? [] }.map { name in
            Finding(
                "expiries-held",
                .info,
                member: name,
                text: "\(name.isEmpty ? "A busy agent" : name) holds back the expiry of sessions "
                    + "or TTL checks, because their renewals may wait there unread.",
                advice: name.isEmpty
                    ? "Search the agents' logs for \"was busy\"."
                    : "Its dead clients keep their locks longer. Check its disk and processor time."
            )
        }
    }

    private func longWork(of member: MemberReading) -> Finding? {
        guard let work = member.report?.longWork, !work.isEmpty else { return nil }
        return Finding(
            "member-busy",
            .info,
            member: member.name,
            text: "\(member.name) was busy in the last ten minutes: \(work).",
            advice:
                "Other clients had to wait. Search its log for \"was busy\" to find the request."
        )
    }

    private var heldClients: [Finding] {
        cluster.members.flatMap { member in
            (member.report?.heldClients ?? []).map { client in
                Finding(
                    "client-held-back",
                    .info,
                    member: member.name,
                    text: "\(member.name) holds back \(client), which sends more than its share.",
                    advice: "Other clients get their turns. See what it does: roost top clients"
                )
            }
        }
    }

    // MARK: The cluster

    private var lostMajority: Finding? {
        let lost = voters.filter(\.hasLostData).map(\.name)
        guard !cluster.hasLeadersView, !lost.isEmpty, lost.count * 2 >= voters.count else {
            return nil
        }
        // A voter that is down may have writes that those who respond lack.
        let survivors = voters.filter { !$0.hasLostData }.map(\.name)
        let choice =
            survivors.count > 1
            ? "compare the directories of \(survivors.joined(separator: ", ")) with roost-log "
                + "recover, and continue from the one whose last entry is the newest"
            : "run roost-log recover on the directory of \(survivors.first ?? cluster.viewer)"
        return Finding(
            "no-leader",
            .critical,
            text: "The cluster has no leader, and cannot elect one: \(lost.count) of "
                + "\(voters.count) voters have lost their data (\(lost.joined(separator: ", "))).",
            advice: "Start them on their old data directories if those exist. Otherwise stop "
                + "all, keep a copy of the directories, and \(choice); see "
                + "\"The quorum is lost for good\" in operate/Recovery.md."
        )
    }

    private var otherCluster: Finding? {
        let addresses = Set(cluster.members.flatMap { $0.report?.foreignAddresses ?? [] })
            .subtracting(untrustedAddresses)
        guard !addresses.isEmpty else { return nil }
        return Finding(
            "other-cluster",
            .critical,
            text: "The servers' settings lead to another cluster, at "
                + "\(addresses.sorted().joined(separator: ", ")).",
            advice: "If the servers were first started alone, each has its own cluster. Keep one. "
                + "Take the others' addresses out of the settings, or keep a copy of their data "
                + "and restart them with --join and an empty data directory."
        )
    }

    private var untrustedAddresses: Set<String> {
        Set(cluster.members.flatMap { $0.report?.untrustedAddresses ?? [] })
    }

    /// A failed handshake does not tell whose cluster the other server belongs to. A member's own
    /// finding has the reason.
    private var failedHandshakes: Finding? {
        let isExplained = (cluster.members + cluster.released).contains(where: hasFailedHandshake)
        guard !untrustedAddresses.isEmpty, !isExplained, !hasExpiredCertificate else { return nil }
        let addresses = untrustedAddresses.sorted().joined(separator: ", ")
        return Finding(
            "other-cluster",
            .critical,
            text:
                "The TLS handshake fails with \(addresses), where the certificate has expired, or "
                + "the CA or the peer key is another.",
            advice: "Keep the data. Run roost config check on that server, and renew a certificate "
                + "that has expired. After a missed rotation of the peer key, configure the new "
                + "key there, delete keyring.json, and restart it."
        )
    }

    private static let repairAdvice =
        " Servers that have lost entries to damage elect only one that still has them. If none "
        + "does, this lasts; see \"Files are damaged\" in operate/Recovery.md."

    private var leadership: Finding? {
        if cluster.hasLeadersView { return nil }
        // The leader cannot be asked then, but writes still use the connections that are open.
        if voters.contains(where: { $0.name == cluster.leader && failsHandshakes($0) }) {
            return nil
        }
        let (count, needed) = (voters.count(where: \.hasResponded), voters.count / 2 + 1)
        // Another voter's report tells a server that is cut off from a cluster that has no leader.
        let served = voters.first { $0.name != cluster.viewer && $0.report?.failures == [:] }
        if cluster.leader.isEmpty, let served, !(served.report?.version ?? "").isEmpty {
            return Finding(
                "no-leader",
                .critical,
                text:
                    "\(cluster.viewer) knows no leader, so writes fail there, although "
                    + "\(served.name) is ready.",
                advice:
                    "If that lasts, run roost status at \(served.name), which has the leader's "
                    + "view."
            )
        }
        let lack =
            cluster.leader.isEmpty
            ? "The cluster has no leader" : "The leader \(cluster.leader) does not respond"
        let silent = voters.filter { !$0.hasResponded }.map(\.name).joined(separator: ", ")
        // A member that has left misses the entry that demotes it, so it still counts as a voter.
        let remedy =
            silent.isEmpty
            ? "check"
            : "start \(silent): servers that have left, as by consul leave, are counted here but "
                + "have no vote until a leader takes them back. Also check"
        let isAnyRepairing = voters.contains { $0.report?.repairedPaths.isEmpty == false }
        let usualAdvice =
            count >= needed
            ? "An election takes a few seconds. If it lasts, \(remedy) that the servers reach "
                + "each other's peer ports, and that their disks respond."
            : "Start the voters that are down, or mend the network between them. This server may "
                + "be the one that is cut off, so ask the others too. If they are "
                + "lost for good, see \"The quorum is lost for good\" in operate/Recovery.md."
        return Finding(
            "no-leader",
            .critical,
            text: "\(lack), so writes fail. Voters that respond: \(count) of \(voters.count); "
                + "needed: \(needed).",
            advice: voters.contains(where: failsHandshakes)
                ? Absence.handshakeAdvice : usualAdvice + (isAnyRepairing ? Self.repairAdvice : "")
        )
    }

    private var twoVoters: Finding? {
        guard voters.count == 2, cluster.hasLeadersView else { return nil }
        return Finding(
            "two-voters",
            .warning,
            text: "The cluster has two voters, and stops if either fails.",
            advice: "Add a third server, or promote a learner with roost raft promote."
        )
    }

    private var heldLevel: Finding? {
        guard let first = cluster.levelHolders.first else { return nil }
        return Finding(
            "level-held",
            .warning,
            text: "The cluster stays at level \(cluster.level) for members that are away and may "
                + "return with an older version: \(cluster.levelHolders.joined(separator: ", ")).",
            advice: "Upgrade and start them. Remove each that is gone for good, as by roost raft "
                + "remove \(first), or lock older versions out: roost raft level --raise"
        )
    }

    // MARK: Members

    private func hasFailedHandshake(_ member: MemberReading) -> Bool {
        Absence.failure(toReach: member, in: cluster)?.failure.concernsTLS == true
    }

    private func failsHandshakes(_ member: MemberReading) -> Bool {
        hasExpiredCertificate || untrustedAddresses.contains(member.address)
            || hasFailedHandshake(member)
    }

    private func certificate(of member: MemberReading) -> Finding? {
        guard let report = member.report, !report.certificateWarning.isEmpty else { return nil }
        let hasExpired = report.hasCertificateExpired
        return Finding(
            hasExpired ? "certificate-expired" : "certificate-expiring",
            hasExpired ? .critical : .warning,
            member: member.name,
            text: "On \(member.name), \(report.certificateWarning)."
                + (hasExpired ? " Open connections go on, but new ones fail." : ""),
            advice: "Install new files, which needs no restart; see \"Renew certificates\" in "
                + "secure/TLS.md."
                + (hasExpired && report.isCertificateForPeers ? " Stop no server until then." : "")
        )
    }

    private func findings(of member: MemberReading) -> [Finding] {
        guard member.isReachable else {
            return [absence(of: member), disk(of: member), snapshots(of: member)].compactMap { $0 }
        }
        if member.hasLostWrites { return [member.lostWrites] }
        let links = LinkDiagnosis(cluster)
        // The expired certificate has its own finding, which explains all failed handshakes.
        let isExplained = hasExpiredCertificate && member.requestFailure?.concernsTLS == true
        let found = [
            state(of: member), access(of: member), authentication(of: member),
            accessLists(of: member), snapshots(of: member), disk(of: member), lag(of: member),
            links.contacts(of: member), isExplained ? nil : links.missingReport(of: member),
            slowDisk(of: member).flatMap { $0.severity == .info ? nil : $0 },
            blockedLog(of: member),
            version(of: member),
        ]
        return found.compactMap { $0 } + readiness(of: member)
    }

    private func absence(of member: MemberReading) -> Finding {
        let (name, absence) = (member.name, Absence(of: member, in: cluster))
        var text =
            member.silenceMilliseconds.map {
                "The leader has not heard from \(name) for \($0 / 1_000) s."
            }
            ?? "\(name) does not respond."
        if member.hasLostData {
            text = "\(name) runs with an empty data directory, and has no vote."
        }
        text += absence.evidence
        var advice = absence.advice
        if cluster.hasLeadersView {
            if absence.mayBeLost { advice += " If it is lost for good: roost raft remove \(name)" }
            if member.isVoter, cluster.failureTolerance == 0 {
                text += " If another voter fails, the cluster stops."
            }
        }
        if absence.cause.isEmpty, failsHandshakes(member) { advice = Absence.handshakeAdvice }
        return Finding(
            "member-unreachable",
            cluster.hasLeadersView ? .warning : .critical,
            member: name,
            cause: absence.cause,
            text: text,
            advice: advice
        )
    }

    private func release(of member: MemberReading) -> Finding {
        let (name, absence) = (member.name, Absence(of: member, in: cluster))
        let removal =
            member.report == nil ? " If it is gone for good: roost raft remove \(name)" : ""
        return Finding(
            "member-released",
            .warning,
            member: name,
            cause: absence.cause,
            text:
                "\(name) does not count for the quorum: autopilot has released it, it has left, or "
                + "it has not finished joining." + absence.evidence,
            advice: "\(absence.advice) The leader then takes it back.\(removal)"
        )
    }

    private func state(of member: MemberReading) -> Finding? {
        let name = member.name
        if member.isCorrupt {
            return Finding(
                "state-corrupt",
                .critical,
                member: name,
                text: "The state of \(name) differs from the others', so it serves no clients.",
                advice: "Check its disk and memory, then: roost raft refill \(name)"
            )
        }
        guard member.data == "disputed" else { return nil }
        return Finding(
            "state-disputed",
            .critical,
            member: name,
            text:
                "The state of \(name) differs from another's, and no majority says which is right.",
            advice: "Start all voters, and see \"A state is corrupt\" in operate/Recovery.md."
        )
    }

    private func access(of member: MemberReading) -> Finding? {
        guard let mode = member.report?.aclMode,
            let strictest = cluster.members.compactMap({ $0.report?.aclMode }).max(),
            mode < strictest,
            let other = cluster.members.first(where: { $0.report?.aclMode == strictest })
        else { return nil }
        let isOpen = member.report?.enforced?.acls ?? mode < strictest
        let effect =
            isOpen ? "serves requests that \(other.name) denies" : "enforces the cluster's mode"
        return Finding(
            "acls-differ",
            isOpen && strictest == .deny ? .critical : .warning,
            member: member.name,
            text: "\(member.name) \(mode.text), but \(other.name) \(strictest.text). "
                + "\(member.name) \(effect).",
            advice: "Give all servers the same acl settings, and restart those that you change. "
                + "During a rolling change this ends with the last restart."
        )
    }

    private func authentication(of member: MemberReading) -> Finding? {
        guard let own = member.report?.ownSchemes, let schemes = member.report?.enforced?.zooKeeper,
            own != schemes
        else { return nil }
        return Finding(
            "zookeeper-auth-differs",
            .warning,
            member: member.name,
            text:
                "\(member.name) requires \(schemes) of ZooKeeper's clients, by the cluster's mode, "
                + "but its settings say \(own). It refuses identities that it cannot check.",
            advice: "Give all servers the same --zookeeper-require-auth, users and certificates, "
                + "or lower the cluster's mode with `roost protection`."
        )
    }

    private func accessLists(of member: MemberReading) -> Finding? {
        guard member.report?.skipsAccessLists == true,
            let other = cluster.members.first(where: { $0.report?.skipsAccessLists == false })
        else { return nil }
        return Finding(
            "zookeeper-auth-differs",
            .warning,
            member: member.name,
            text:
                "\(member.name) skips the access lists of znodes, but \(other.name) enforces them.",
            advice: "Set ROOST_SKIP_ACL to true on all servers, or to false on all, and restart "
                + "those that you change."
        )
    }

    private func disk(of member: MemberReading) -> Finding? {
        let report = member.report ?? OwnReport()
        let name = member.name
        let page = "see \"The disk is full\" in operate/Troubleshooting.md."
        if report.diskLackingBytes > 0 {
            let mebibytes = (report.diskLackingBytes - 1) >> 20 + 1
            return Finding(
                "disk-full",
                .critical,
                member: name,
                text:
                    "The disk of \(name) is too small for the data: "
                    + "it needs \(mebibytes) MiB more.",
                advice:
                    "Enlarge it by that much, remove other files from it, or delete data; \(page)"
            )
        }
        let remedy =
            report.snapshotFailure.isEmpty
            ? "Free space on its disk, or enlarge it"
            : "Free space on its disk or enlarge it, unless its snapshots fail for another reason"
        let advice = "\(remedy); \(page)"
        // The leader also knows of an entry that a member's log could not store.
        let seen = member.condition == "disk-full" ? "no disk space for writes" : nil
        if let reason = report.failure(of: "disk") ?? seen {
            let text = "\(name) has \(reason)."
            return Finding("disk-full", .critical, member: name, text: text, advice: advice)
        }
        let free = report.diskFreeBytes
        guard free < OverviewLimits.freeDiskBytesMin,
            free < report.diskBytes / 100 * OverviewLimits.freeDiskPercentMin
        else { return nil }
        let text = "The disk of \(name) has \(free >> 20) MiB free of \(report.diskBytes >> 20)."
        return Finding("disk-short", .warning, member: name, text: text, advice: advice)
    }

    private func snapshots(of member: MemberReading) -> Finding? {
        guard let reason = member.report?.snapshotFailure, !reason.isEmpty else { return nil }
        return Finding(
            "snapshots-failing",
            .warning,
            member: member.name,
            text: "\(member.name) cannot take snapshots: \(reason).",
            advice: "Its log grows until one succeeds. See \"Snapshots fail\" in "
                + "operate/Troubleshooting.md."
        )
    }

    private func lag(of member: MemberReading) -> Finding? {
        let counted = member.lag.flatMap { count in
            let isBehind = member.condition.map {
                $0 == "behind" && (count > 0 || member.report?.failures == [:])
            }
            return isBehind ?? (count > OverviewLimits.lagEntriesMax)
                ? "it lacks \(count) entries" : nil
        }
        guard let reason = member.report?.failure(of: "caught-up") ?? counted else { return nil }
        return Finding(
            "member-behind",
            .warning,
            member: member.name,
            text: "\(member.name) is behind: \(reason).",
            advice:
                "After a start it catches up by itself. If it does not, check its disk and network."
        )
    }

    private func slowDisk(of member: MemberReading) -> Finding? {
        guard let milliseconds = member.report?.flushMilliseconds,
            milliseconds >= OverviewLimits.slowFlushMilliseconds
        else { return nil }
        return Finding(
            "disk-slow",
            milliseconds >= OverviewLimits.harmfulFlushMilliseconds ? .warning : .info,
            member: member.name,
            text:
                "The disk of \(member.name) is slow: a flush of the log takes \(milliseconds) ms.",
            advice: "Look for other programs on that disk, and for a limit on its operations."
        )
    }

    private func blockedLog(of member: MemberReading) -> Finding? {
        guard let milliseconds = member.report?.blockedLogMilliseconds,
            milliseconds >= OverviewLimits.blockedLogMilliseconds
        else { return nil }
        return Finding(
            "log-blocked",
            .warning,
            member: member.name,
            text:
                "The standard error of \(member.name) has taken no log line for "
                + "\(milliseconds / 1_000) s.",
            advice: "Check the program that reads it, or the disk of its file. The server goes on, "
                + "and roost debug has its recent lines."
        )
    }

    private func version(of member: MemberReading) -> Finding? {
        let newest = cluster.members.map(\.levelMax).max() ?? 0
        guard member.levelMax > 0, member.levelMax < newest else { return nil }
        return Finding(
            "member-older",
            .warning,
            member: member.name,
            text: "\(member.name) runs an older version, which holds the cluster below "
                + "level \(newest).",
            advice: "Upgrade it."
        )
    }

    /// The checks of /readyz that no other finding covers.
    private func readiness(of member: MemberReading) -> [Finding] {
        let covered = ["state", "disk", "caught-up"] + (cluster.hasLeadersView ? [] : ["leader"])
        let failures = (member.report?.failures ?? [:]).filter { !covered.contains($0.key) }
        return failures.sorted(by: <).map { _, reason in
            let isStall = reason == member.report?.stall
            return Finding(
                "member-not-ready",
                .warning,
                member: member.name,
                cause: isStall ? "stalled" : "",
                text: "\(member.name) is not ready: \(reason).",
                advice: isStall ? Absence.stallAdvice : "If that lasts, read its log."
            )
        }
    }
}
