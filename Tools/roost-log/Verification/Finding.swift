import ArgumentParser
import Raft
import RaftStore
import TextFormats

/// An error in a data directory.
struct Finding {
    /// The kinds of finding, ordered by their consequences for the node, worst first.
    enum Class: String, CaseIterable {
        case logDamage
        case stateMismatch
        case snapshotDamage
        case tornTail

        var exitCode: ExitCode {
            switch self {
            case .logDamage: ExitCodes.logDamage
            case .stateMismatch: ExitCodes.stateMismatch
            case .snapshotDamage: ExitCodes.snapshotDamage
            case .tornTail: ExitCodes.tornTail
            }
        }

        /// What to do with a node that cannot repair itself.
        static let replacement =
            "keep the directory, it may hold the only copy. In a cluster remove the node, and join "
            + "it again with a new directory; otherwise see what roost-log recover saves, or "
            + "restore a backup"

        /// The meaning, and what to do.
        var meaning: String {
            switch self {
            case .logDamage:
                "acknowledged entries may be damaged; the node repairs its log if it can; if it "
                    + "does not start, \(Self.replacement)"
            case .stateMismatch:
                "state is damaged or does not match the log; stop the node and move the state "
                    + "folder away, and its start rebuilds the state from snapshot and log"
            case .snapshotDamage:
                "damaged snapshot; the node can run but not rebuild its state from it"
            case .tornTail:
                "last write is incomplete, as a crash leaves it; the node drops it at startup"
            }
        }
    }

    let group: Class
    /// Where the damage is: "log", "state" or "snapshot INDEX-TERM".
    let place: String
    let damage: Damage

    /// The class and place of damage in a state.
    static func place(of base: ReplayOrigin) -> (Class, String) {
        switch base.source {
        case .snapshot(let snapshot): (.snapshotDamage, "snapshot \(snapshot.name)")
        default: (.stateMismatch, "state")
        }
    }

    init(_ group: Class, _ place: String, _ damage: Damage) {
        self.group = group
        self.place = place
        self.damage = damage
    }

    func write(to json: inout JSONWriter) {
        json.member("class", group.rawValue)
        json.member("place", place)
        json.member("kind", "\(damage.kind)")
        if let index = damage.index { json.member("index", index.rawValue) }
        if let page = damage.page { json.member("page", page) }
        json.member("text", damage.text)
    }
}
