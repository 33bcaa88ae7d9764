import Bytes
import Foundation
import LogCommands
import RoostClient

/// Carries out `roost history --restore`, which rewinds one key or znode without asking. Unlike a
/// rewind, it also works on a locked key, on an ephemeral znode and across a gap in the history,
/// and it keeps the current access list. In those cases it writes only the value, and says so.
/// It never shows a znode's old value to somebody whom the list of that time refused.
struct VersionRestore {
    private let version: Version
    private let subject: Subject
    /// The ModifyIndex that the subject must have; 0 means that it must not exist.
    private let cas: UInt64?
    private var client: ConsulClient

    init(_ version: Version, of subject: Subject, cas: UInt64?, client: ConsulClient) {
        self.version = version
        self.subject = subject
        self.cas = cas
        self.client = client
        self.client.endpoint.readsStale = false
    }

    private var what: String { "restoring '\(subject.name)'" }

    func run() async throws {
        let moment = version.replacedAt.map { $0 - 1 } ?? version.index
        let route = ReversalRoute(rewinding: subject, to: "\(moment)", client: client)
        let preview: ReversalReport
        do throws(CommandFailure) { preview = try await route.preview() } catch {
            if error.isTransient { throw error }
            let reason = ReversalRefusal(error)?.message ?? "\(error)"
            try await requireLastingZnode(rewindRefusal: reason)
            return try await writeValue(because: reason)
        }
        guard preview.count == 1, let item = preview.items.first, item.action != "delete" else {
            return try await writeValue(because: preview.skipped.first?.reason)
        }
        if item.currentZnodeKind == "persistent" {
            return try await writeValue(because: "it stays persistent, which it was not then")
        }
        if let present = item.currentACL {
            let advice =
                "roost rewind \(subject.arguments) --to \(moment) brings it back, and rewinds all "
                + "below it too; add --dry-run first"
            // A temporary znode, such as a container, has the path now. The value would go with it.
            guard item.currentZnodeKind == nil else {
                throw CommandFailure.conditionNotMet(
                    "\(subject) not restored: it had another kind and access list then; \(advice)"
                )
            }
            return try await writeValue(
                because: "it had another access list then; \(advice)",
                hasNoNewReaders: Self.readers(present).grantsNothing(
                    beyond: Self.readers(item.acl ?? [])
                )
            )
        }
        // Check --cas after the preview: any write after the preview makes the rewind fail anyway.
        if let cas, try await modifyIndex() != cas { throw changed(from: cas) }
        do throws(CommandFailure) {
            if try await route.carryOut(preview).index == 0 { throw changed(from: cas) }
        } catch {
            throw error.status == 409 && ReversalRefusal(error) != nil
                ? changed(from: cas) : ZnodeClient.advised(error)
        }
        for line in item.properties { Terminal.printError(line) }
    }

    private func changed(from index: UInt64?) -> CommandFailure {
        let reason = index.map { "its ModifyIndex is not \($0)" } ?? "it has just been changed"
        return .conditionNotMet("\(subject) not restored: \(reason); look at its history again")
    }

    private func currentKey() async throws -> RoostClient.KeyRecord? {
        let get = KeyOperation(verb: "get", key: subject.name)
        return try await client.transact([get], what: what)?.first
    }

    private func modifyIndex() async throws -> UInt64 {
        guard subject.isZnode else { return try await currentKey()?.modifyIndex ?? 0 }
        return try await currentZnode()?.stat.modifyIndex ?? 0
    }

    private func currentZnode() async throws -> ZnodeRecord? {
        try await ZnodeClient.unlessAbsent {
            try await ZnodeClient(client: client).get(subject.name)
        }
    }

    private func requireLastingZnode(rewindRefusal: String) async throws {
        guard subject.isZnode, let znode = try await currentZnode(), let kind = znode.kind,
            kind != "persistent", znode.stat.createIndex > version.index
        else { return }
        throw CommandFailure.conditionNotMet(
            "\(subject) not restored: the value would vanish with the \(kind) znode that has taken "
                + "its place, and a rewind is refused: \(rewindRefusal)"
        )
    }

    /// - Parameter reason: why a rewind was not possible; nil if there was nothing to rewind.
    /// - Parameter hasNoNewReaders: whether the znode's lists were compared, with that result.
    private func writeValue(because reason: String?, hasNoNewReaders: Bool = false) async throws {
        if subject.isZnode, !hasNoNewReaders { try await requireSameList(because: reason) }
        if subject.isZnode { try await writeData(because: reason) } else { try await writeKey() }
        if let reason { Terminal.printError("only the value was written: \(reason)") }
    }

    private static func readers(_ list: [ZnodeAccess]) -> [ACLEntry] {
        list.map {
            ACLEntry(
                permissions: $0.permissions.contains("r") ? .read : [],
                identity: Identity(scheme: ByteString($0.scheme), id: ByteString($0.id))
            )
        }
    }

    /// Throws if the value could become readable under another access list than it had.
    private func requireSameList(because reason: String?) async throws {
        guard !version.bytes.isEmpty, let znode = try await currentZnode() else { return }
        let (then, now) = (version.stat, znode.stat)
        if then?.createIndex == now.createIndex, then?.aclVersion == now.aclVersion { return }
        if Data(base64: znode.data) == version.bytes { return }
        throw CommandFailure.conditionNotMet(
            "\(subject) not restored: its present access list may show the value to somebody who "
                + "could not read it then; to write it all the same, pass the output of --show "
                + "\(version.index) to roost znode set" + (reason.map { "; \($0)" } ?? "")
        )
    }

    private func writeKey() async throws {
        let key = subject.name
        let current = try await currentKey()
        let expected = cas ?? current?.modifyIndex ?? 0
        let (value, flags) = (version.bytes, version.flags ?? 0)
        let isWritten: Bool
        if expected != current?.modifyIndex ?? 0 {
            isWritten = false
        } else if let current, let session = current.session, !session.isEmpty {
            // A plain write would reset LockIndex. Clients recognise a lock by that and by the
            // flags.
            let check = KeyOperation(verb: "check-index", key: key, index: expected)
            var lock = KeyOperation(verb: "lock", key: key, value: value, session: session)
            lock.flags = current.flags
            isWritten = try await client.transact([check, lock], what: what) != nil
        } else if ConsulClient.hasExactPath(key: key) {
            // A plain PUT takes longer values than a transaction does.
            let put = APIRequest.putKey(key, value: value, flags: flags, ifIndex: expected)
            isWritten = try await client.send(put).text == "true"
        } else {
            let set = KeyOperation(
                verb: "cas",
                key: key,
                value: value,
                flags: flags,
                index: expected
            )
            isWritten = try await client.transact([set], what: what) != nil
        }
        guard isWritten else { throw changed(from: expected) }
    }

    /// Sets a znode's data. A deleted znode is not created, because it would lack its access list
    /// and be open to all.
    private func writeData(because reason: String?) async throws {
        let data = version.value == nil ? nil : version.bytes
        let expected = if let cas { cas } else { try await modifyIndex() }
        do {
            let write = APIRequest.setZnode(subject.name, data: data, ifIndex: expected)
            _ = try await ZnodeClient(client: client).record(from: write, for: subject.name)
        } catch CommandFailure.absent {
            throw CommandFailure.conditionNotMet(
                "\(subject) is deleted, and was not restored: "
                    + (reason ?? "bring it back with roost undo or roost rewind")
            )
        }
    }
}
