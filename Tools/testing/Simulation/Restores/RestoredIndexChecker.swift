import Bytes
import LogCommands
import StateMachine

/// Deliberate bugs in what clients see after a restore.
package enum RestoreMutant: String, CaseIterable, Sendable {
    /// Shows restored keys with the snapshot's ModifyIndex.
    case showsSavedIndexes
    /// Shows restored znodes with the snapshot's mzxid.
    case showsSavedZxids
    /// Ends the sessions that the snapshot lacks, and so frees their locks at once.
    case endsNewerSessions
    /// Brings back the snapshot's tokens that the cluster has deleted.
    case revivesTokens
}

/// Checks the indexes of the keys and znodes that snapshots bring, in the states of all nodes.
struct RestoredIndexChecker {
    private struct Sighting {
        /// The index of the state.
        let seenAt: UInt64
        let value: [UInt8]
        let index: UInt64
    }

    private let mutant: RestoreMutant?
    /// The sighting in the newest state, for each key and znode.
    private var newest: [String: Sighting] = [:]
    /// How often a key or znode was seen with another value.
    private(set) var changeCount = 0

    init(mutant: RestoreMutant?) { self.mutant = mutant }

    /// - Returns: how the state breaks the promise, or nil if it does not.
    mutating func flaw(in stored: borrowing StateView) throws -> String? {
        let summary = try stored.summary
        let marks = mutant == .showsSavedIndexes ? RestoreMarks() : summary.restores
        let view = stored.forClients(after: marks)
        for name in NumberedSnapshot.names {
            if let entry = try view.key(name.bytes.rawSpan) {
                let key = try view.record(of: entry)
                let seen = Sighting(
                    seenAt: summary.clientIndex,
                    value: key.value,
                    index: key.modifyIndex
                )
                if let flaw = add(seen, of: "key \(name)") { return flaw }
                if let flaw = try Self.flaw(of: key, in: stored) { return flaw }
            }
            if let znode = try view.znode(name.bytes.rawSpan) {
                // A snapshot's znodes are never written after their creation.
                let zxid = mutant == .showsSavedZxids ? znode.stat.czxid : znode.stat.mzxid
                let data = try view.data(of: znode)
                let seen = Sighting(seenAt: summary.clientIndex, value: data, index: zxid)
                if let flaw = add(seen, of: "znode \(name)") { return flaw }
            }
        }
        return nil
    }

    private mutating func add(_ seen: Sighting, of name: String) -> String? {
        let known = newest[name] ?? seen
        let (earlier, later) = known.seenAt <= seen.seenAt ? (known, seen) : (seen, known)
        newest[name] = later
        let isChanged = earlier.value != later.value
        if isChanged { changeCount += 1 }
        guard isChanged ? later.index <= earlier.index : later.index < earlier.index else {
            return nil
        }
        return "\(name) has index \(later.index) at \(later.seenAt), "
            + "and had \(earlier.index) at \(earlier.seenAt)"
    }

    private static func flaw(of key: KeyRecord, in stored: borrowing StateView) throws -> String? {
        let reported = try stored.summary.restores.queryIndexMin
        if key.modifyIndex < reported {
            return "a query of key \(key.key) has index \(reported), "
                + "so it does not wait at the ModifyIndex \(key.modifyIndex)"
        }
        // A snapshot's keys are never written after their creation.
        for index in [key.modifyIndex, key.createIndex] {
            let condition = KeyTransactionOperation(verb: .checkIndex, key: key.key, index: index)
            if try stored.transaction(Transaction([.key(condition)]))?.failures != [] {
                return "a condition on key \(key.key) refuses the index \(index)"
            }
        }
        return nil
    }
}
