internal import Bytes

/// What an import has read, written and left out.
package struct ImportReport: Equatable, Sendable {
    package struct Fact: Equatable, Sendable, Encodable {
        package var name: String
        package var value: String

        package init(_ name: String, _ value: String) {
            self.name = name
            self.value = value
        }
    }

    package struct Count: Equatable, Sendable, Encodable {
        package var kind: String
        package var count: Int
    }

    package struct Omission: Equatable, Sendable, Encodable {
        package var kind: String
        package var count: Int
        package var reason: String
    }

    /// The highest imported index. The new log begins above it.
    package var lastIndex: UInt64 = 0
    /// The last zxid of ZooKeeper's files; see `ZooKeeperPosition`.
    var lastZxid: UInt64?
    /// When Consul saved the snapshot, in milliseconds since 1970, or 0 if it does not say. It is
    /// nil where the age does not matter; see `OldBackup`.
    var savedMilliseconds: Int64?
    /// Facts about the input, such as its version and last index.
    package var source: [Fact] = []
    /// The flags with which the servers must be started.
    package var serverFlags: [String] = []
    /// Whether the source has used Consul's ACLs.
    package internal(set) var hasTokens = false
    package private(set) var imported: [Count] = []
    package private(set) var leftOut: [Omission] = []
    /// The first warnings, up to a limit. `warningCount` counts all.
    package private(set) var warnings: [String] = []
    package private(set) var warningCount = 0

    package init() {}

    package mutating func count(_ kind: String, _ number: Int = 1) {
        if let place = imported.firstIndex(where: { $0.kind == kind }) {
            imported[place].count += number
        } else {
            imported.append(Count(kind: kind, count: number))
        }
    }

    /// Counts omitted records. Kind and reason must not contain names from the input, because the
    /// list is searched linearly.
    package mutating func leaveOut(_ kind: String, _ number: Int = 1, because reason: String) {
        if let place = leftOut.firstIndex(where: { $0.kind == kind && $0.reason == reason }) {
            leftOut[place].count += number
        } else {
            leftOut.append(Omission(kind: kind, count: number, reason: reason))
        }
    }

    package mutating func warn(_ text: String) {
        warningCount += 1
        if warnings.count < ImportLimits.warningsMax { warnings.append(text) }
    }

    /// A hash that is equal for two imports of the same input.
    var fingerprint: String {
        let lines = source.map(\.value) + imported.map { "\($0.kind) \($0.count)" }
        let text = Array(lines.joined(separator: "\n").utf8)
        return Hexadecimal.text(XXH64.hash(text, seed: lastIndex))
    }
}
