import Bytes
import ChangeRecords
import ConsulProtocol
import LogCommands
import StateMachine
import TextFormats
import ZooKeeperProtocol

/// Who gains access to znodes by a reversal. It covers all steps, although a report lists only the
/// first.
struct AccessGains: Sendable {
    private struct Gain {
        /// An identity, without a password's hash, and the permissions that it gains.
        let entry: ACLEntry
        let example: ByteString
        var count = 0
    }

    private var gains: [Gain] = []
    private var places: [ACLEntry: Int] = [:]
    /// Whether there are more than `ConsulLimits.reversalNamesMax`.
    private var isCut = false

    mutating func add(_ step: ReversalPlan.Step, in view: borrowing StateView) throws {
        guard step.action != .delete, let new = step.past.accessList else { return }
        var old = step.past.lastList.map { [$0] } ?? []
        if let acl = step.present?.acl, step.aspects.contains(.list) {
            old.append(try view.aclEntries(acl))
        }
        var gained: Set<ACLEntry> = []
        for list in old {
            try view.spend(steps: (list.count + new.count) * BackupLists.stepsPerEntry)
            for entry in new.grants(beyond: list).map(\.masked) where gained.insert(entry).inserted
            {
                count(entry, at: step.name)
            }
        }
    }

    private mutating func count(_ entry: ACLEntry, at name: ByteString) {
        if let place = places[entry] { return gains[place].count += 1 }
        guard gains.count < ConsulLimits.reversalNamesMax else { return isCut = true }
        places[entry] = gains.count
        gains.append(Gain(entry: entry, example: name, count: 1))
    }

    /// Writes members of an open object, unless nobody gains.
    func write(to json: inout JSONWriter) {
        if gains.isEmpty { return }
        json.name("Gains")
        json.array(of: gains) { json, gain in
            json.beginObject()
            json.member("Scheme", gain.entry.identity.scheme)
            json.member("ID", gain.entry.identity.id)
            json.member("Permissions", ByteString(gain.entry.permissions.letters))
            json.member("Count", gain.count)
            json.member("Example", gain.example)
            json.endObject()
        }
        if isCut { json.member("MoreGains", true) }
    }
}
