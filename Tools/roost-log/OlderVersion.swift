import ArgumentParser
import Bytes
import LogCommands
import Raft
import RaftStore
import StateMachine

/// A released version that a node can go back to, and what it can use.
enum OlderVersion: String, CaseIterable, ExpressibleByArgument {
    case five = "0.5.0"
    case six = "0.6.0"
    case seven = "0.7.0"
    case eight = "0.8.0"
    case nine = "0.9.0"
    case ten = "0.10.0"
    case eleven = "0.11.0"
    case twelve = "0.12.0"
    case thirteen = "0.13.0"
    case fourteen = "0.14.0"
    case fifteen = "0.15.0"
    case sixteen = "0.16.0"
    case seventeen = "0.17.0"
    case eighteen = "0.18.0"
    case nineteen = "0.19.0"
    case twenty = "0.20.0"
    case twentyOne = "0.21.0"
    case twentyTwo = "0.22.0"
    case twentyThree = "0.23.0"
    case twentyFour = "0.24.0"

    /// Versions that differ only in their last number use the same files.
    init?(argument: String) {
        let parts = argument.split(separator: ".", omittingEmptySubsequences: false)
        guard parts.count == 3, UInt(parts[2]) != nil else { return nil }
        self.init(rawValue: "\(parts[0]).\(parts[1]).0")
    }

    var needsFirstFormat: Bool { self == .five }
    /// Whether it can go on with this version's history of changes.
    var keepsHistory: Bool { levelMax >= .eight }
    private var knowsFirstIndex: Bool { self != .five }
    private var entryBytesMax: Int { self == .five ? 2 << 20 : .max }

    private var levelMax: ClusterLevel {
        switch self {
        case .five: .one
        case .six: .two
        case .seven, .eight: .three
        case .nine: .four
        case .ten: .five
        case .eleven: .six
        case .twelve, .thirteen, .fourteen, .fifteen, .sixteen: .seven
        case .seventeen: .eight
        case .eighteen, .nineteen: .nine
        case .twenty: .ten
        case .twentyOne, .twentyTwo: .eleven
        case .twentyThree, .twentyFour: .twelve
        }
    }

    /// The raw values of `CommandKind` that this version knows.
    private var kinds: [ClosedRange<UInt8>] {
        switch self {
        case .five: [1...10, 32...45, 48...51, 64...65]
        case .six: [1...10, 32...45, 48...51, 64...66]
        case .seven, .eight: [1...10, 32...45, 48...57, 64...67]
        case .nine, .ten: [1...12, 32...45, 48...57, 64...68, 70...71, 80...83]
        default: [1...12, 32...45, 48...57, 64...71, 80...83]
        }
    }

    /// Why this version cannot use the directory; nil if it can.
    func obstacle(in directory: InspectedDirectory) throws -> String? {
        let contents = try directory.log.contents()
        guard let commit = contents.commit else {
            throw InspectionFailure.noCommit(path: directory.path)
        }
        if !knowsFirstIndex, commit.beginning > .zero {
            return "the cluster began with --first-index \(commit.beginning.next.rawValue)"
        }
        // A state's format is its level + 1.
        let manifests = contents.manifests + (try directory.snapshots().compactMap(\.manifest))
        var levels = manifests.map { ClusterLevel(UInt8(clamping: $0.formatVersion - 1)) }
        if let summary = try directory.stateSummary() { levels.append(summary.level) }
        if let level = levels.max(), level > levelMax { return obstacle(level) }
        guard commit.firstIndex <= commit.lastIndex else { return nil }
        var found: String?
        try directory.log.forEachEntry(commit.firstIndex...commit.lastIndex) { item in
            if case .entry(let entry) = item { found = obstacle(entry) }
            return found == nil
        }
        return found
    }

    private func obstacle(_ level: ClusterLevel) -> String {
        "the cluster has risen to level \(level), and it applies levels up to \(levelMax)"
    }

    /// Why this version cannot read an entry. Entries that may be uncommitted are checked too.
    private func obstacle(_ entry: Entry) -> String? {
        let bytes = entry.payload.count
        guard bytes <= entryBytesMax else {
            return "entry \(entry.index.rawValue) has \(bytes) bytes, and it reads \(entryBytesMax)"
        }
        guard entry.kind == .normal, let kind = CommandKind(of: entry.payload.rawSpan) else {
            return nil
        }
        if kind == .raiseLevel,
            case .raiseLevel(let raise)? = try? Command.decode(entry.payload.rawSpan).command,
            raise.level > levelMax
        {
            return obstacle(raise.level)
        }
        if kinds.contains(where: { $0.contains(kind.rawValue) }) { return nil }
        return "entry \(entry.index.rawValue) is a command that it does not know, \(kind.name)"
    }
}
