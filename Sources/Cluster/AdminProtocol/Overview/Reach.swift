import Bytes
import TextFormats

/// How far back a member's history goes.
package struct HistoryReach: Equatable, Sendable {
    /// The age of the oldest change; or, if `isCut`, of the moment since which none is missing.
    package var seconds: UInt64 = 0
    /// How far back the member's settings want the history to go; 0 if history is off.
    package var wantedSeconds: UInt64 = 0
    package var bytes: UInt64 = 0
    package var bytesMax: UInt64 = 0
    /// Whether changes are missing although they have not expired.
    package var isCut = false
    package var isPaused = false

    package init() {}

    init?(_ json: JSONValue?) {
        guard let json, case .object = json else { return nil }
        (seconds, wantedSeconds) = (json.number("Seconds") ?? 0, json.number("WantedSeconds") ?? 0)
        (bytes, bytesMax) = (json.number("Bytes") ?? 0, json.number("BytesMax") ?? 0)
        isCut = json.value(of: "IsCut") == .bool(true)
        isPaused = json.value(of: "IsPaused") == .bool(true)
    }

    func write(to json: inout JSONWriter) {
        json.beginObject()
        json.member("Text", ByteString(text))
        json.member("Seconds", seconds)
        json.member("WantedSeconds", wantedSeconds)
        json.member("Bytes", bytes)
        json.member("BytesMax", bytesMax)
        json.member("IsCut", isCut)
        json.member("IsPaused", isPaused)
        json.endObject()
    }

    var text: String {
        if wantedSeconds == 0 { return "off" }
        if isPaused { return "paused" }
        let (reach, wanted) = (spanText(seconds), spanText(wantedSeconds))
        let size = "\(bytes >> 20) of \(bytesMax >> 20) MiB"
        return isCut
            ? "reaches back only \(reach) instead of \(wanted) (\(size))"
            : "reaches back \(reach), kept for up to \(wanted) (\(size))"
    }

    func finding(of member: String) -> Finding? {
        guard wantedSeconds > 0 else { return nil }
        if isPaused {
            return Finding(
                "history-paused",
                .warning,
                member: member,
                text: "\(member) keeps no history now, so it cannot undo changes.",
                advice: "Its disk is short of space or fails; its log says which."
            )
        }
        let tolerated = wantedSeconds / OverviewLimits.historyShortfallOneIn
        guard isCut, seconds < wantedSeconds - tolerated else { return nil }
        return Finding(
            "history-short",
            .warning,
            member: member,
            text: "The history of \(member) \(text). It cannot undo older changes.",
            advice: "Raise --history-megabytes or free disk space, and see who writes so much: "
                + "roost top clients. If this reach is enough, lower --history-seconds. "
                + "A disk that was full, or a clock that was ahead, also cuts history short for a "
                + "time."
        )
    }
}

/// Which states a member's scheduled backups restore. The ages are nil while no backup is known.
package struct BackupReach: Equatable, Sendable {
    /// The time between two snapshots; 0 if backups are off.
    package var intervalSeconds: UInt64 = 0
    package var hasLog = false
    package var oldestSeconds: UInt64?
    /// How many seconds of writes a restore could lack.
    package var newestSeconds: UInt64?
    package var snapshotSeconds: UInt64?
    /// If the log has a gap, from when on every state up to the newest can be restored.
    package var unbrokenSeconds: UInt64?
    /// Why backups fail; empty if they do not.
    package var failure = ""
    /// The size of the backups of former servers and other clusters in the same directory.
    package var leftoverBytes: UInt64 = 0
    /// The free space on the backups' volume; nil if the volume reports no size.
    package var freeBytes: UInt64?

    package init() {}

    init?(_ json: JSONValue?) {
        guard let json, case .object = json else { return nil }
        intervalSeconds = json.number("IntervalSeconds") ?? 0
        hasLog = json.value(of: "HasLog") == .bool(true)
        oldestSeconds = json.number("OldestSeconds")
        newestSeconds = json.number("NewestSeconds")
        snapshotSeconds = json.number("SnapshotSeconds")
        unbrokenSeconds = json.number("UnbrokenSeconds")
        failure = json.text("Failure")
        (leftoverBytes, freeBytes) = (json.number("LeftoverBytes") ?? 0, json.number("FreeBytes"))
    }

    func write(to json: inout JSONWriter) {
        json.beginObject()
        json.member("Text", ByteString(text))
        json.member("IntervalSeconds", intervalSeconds)
        json.member("HasLog", hasLog)
        let ages = [
            ("OldestSeconds", oldestSeconds), ("NewestSeconds", newestSeconds),
            ("SnapshotSeconds", snapshotSeconds), ("UnbrokenSeconds", unbrokenSeconds),
        ]
        for case (let name, let age?) in ages { json.member(name, age) }
        json.member("Failure", ByteString(failure))
        json.member("LeftoverBytes", leftoverBytes)
        if let freeBytes { json.member("FreeBytes", freeBytes) }
        json.endObject()
    }

    var text: String { leftoverBytes >> 20 == 0 ? reachText : "\(reachText); also \(leftoverText)" }

    private var leftoverText: String {
        "\(leftoverBytes >> 20) MiB of former servers or other clusters"
    }

    private var reachText: String {
        if intervalSeconds == 0 { return "off" }
        let state = failure.isEmpty ? "" : "failing; "
        guard let oldestSeconds, let newestSeconds else { return state + "none found" }
        let (oldest, newest) = (spanText(oldestSeconds), spanText(newestSeconds))
        guard hasLog else { return state + "snapshots from \(oldest) to \(newest) ago" }
        let first = unbrokenSeconds.map(spanText) ?? oldest
        let earlier = unbrokenSeconds == nil ? "" : ", and snapshots back to \(oldest)"
        return state + "any moment from \(first) to \(newest) ago" + earlier
    }

    func finding(of member: String, upSeconds: UInt64) -> Finding? {
        guard intervalSeconds > 0 else { return nil }
        let newest =
            newestSeconds.map { "The newest backup of \(member) is \(spanText($0)) old." }
            ?? "\(member) has found no backup of its own."
        if !failure.isEmpty {
            return Finding(
                "backup-failing",
                .warning,
                member: member,
                text: "The backups of \(member) fail: \(failure). \(newest)",
                advice: "Check that --backup-directory is mounted, has room and can be written: "
                    + "roost config check. Meanwhile use roost snapshot save."
            )
        }
        let isBehind =
            (hasLog || newestSeconds == nil)
            && newestSeconds ?? upSeconds > OverviewLimits.backupLagSeconds
        if let text = isBehind ? newest : overdueSnapshot(of: member) {
            return Finding(
                "backup-old",
                .warning,
                member: member,
                text: text,
                advice: "Check that the server is ready, and that the volume of "
                    + "--backup-directory responds."
            )
        }
        guard hasLog, unbrokenSeconds != nil else { return leftoverFinding(of: member) }
        return Finding(
            "backup-short",
            .warning,
            member: member,
            text: "The log in the backups of \(member) has a gap. They restore \(reachText).",
            advice: "If their volume is full, enlarge it or lower --backup-keep. Otherwise the log "
                + "was dropped before it was copied, because it was damaged or the disk of the "
                + "data is too small. This ends when the older snapshots expire; roost snapshot "
                + "inspect lists what can be restored."
        )
    }

    private func leftoverFinding(of member: String) -> Finding? {
        guard let freeBytes, leftoverBytes > freeBytes else { return nil }
        return Finding(
            "backup-leftovers",
            .warning,
            member: member,
            text: "The backup directory of \(member) holds \(leftoverText), and only "
                + "\(freeBytes >> 20) MiB are free.",
            advice: "This cluster never deletes those files. Delete the ones that you no longer "
                + "need, or enlarge the volume; roost snapshot inspect names their owners."
        )
    }

    private func overdueSnapshot(of member: String) -> String? {
        guard let age = snapshotSeconds, age > intervalSeconds,
            age - intervalSeconds > OverviewLimits.snapshotDelaySeconds
        else { return nil }
        return "The newest snapshot in the backups of \(member) is \(spanText(age)) old, although "
            + "one is due every \(spanText(intervalSeconds))."
    }
}

/// Formats a duration, rounded down, in the largest unit that fits at least twice.
private func spanText(_ seconds: UInt64) -> String {
    let units: [(seconds: UInt64, name: String)] = [(86_400, "days"), (3_600, "h"), (60, "min")]
    let unit = units.first { seconds >= 2 * $0.seconds } ?? (seconds: 1, name: "s")
    return "\(seconds / unit.seconds) \(unit.name)"
}
