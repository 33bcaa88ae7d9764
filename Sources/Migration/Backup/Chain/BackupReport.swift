import Moments
import Raft

/// What a directory of backups holds, by the files' names and a few of their entries.
package struct BackupReport: Encodable {
    /// States that can be restored; the indexes are the log's.
    package struct Span: Encodable {
        package let firstEntry: UInt64
        package let lastEntry: UInt64
        package let firstTime: String
        package let lastTime: String

        var text: String {
            let end = firstEntry == lastEntry ? "" : " to \(lastTime)"
            return "\(firstTime)\(end), \((LogIndex(firstEntry)...LogIndex(lastEntry)).text)"
        }
    }

    package let directory: String
    package let cluster: String
    package let nodes: [String]
    package let snapshots: Int
    package let logFiles: Int
    package let restorable: [Span]
    package let gaps: [String]

    package init(_ backups: BackupSet) {
        func time(at index: LogIndex) -> String {
            let snapshot = backups.snapshots.first { $0.index == index }
            let time = snapshot?.head.time ?? backups.time(at: index)
            return time.map { TimeText.text(milliseconds: $0) } ?? "unknown time"
        }
        (directory, cluster) = (backups.path, backups.series.text)
        nodes = Set(backups.snapshots.map(\.head.node)).sorted()
        (snapshots, logFiles) = (backups.snapshots.count, backups.files.count)
        restorable = backups.restorableSpans().map { span in
            Span(
                firstEntry: span.lowerBound.rawValue,
                lastEntry: span.upperBound.rawValue,
                firstTime: time(at: span.lowerBound),
                lastTime: time(at: span.upperBound)
            )
        }
        gaps = backups.gaps.map(\.text) + (backups.missingLog.map { [$0] } ?? [])
    }

    /// For a table of names and values.
    package var rows: [[String]] {
        let spans = restorable.map { ["restorable", $0.text] }
        let counts = [
            ["cluster", cluster], ["nodes", nodes.joined(separator: " ")],
            ["snapshots", "\(snapshots)"], ["log files", "\(logFiles)"],
        ]
        return counts + spans + gaps.map { ["gap", $0] }
    }
}
