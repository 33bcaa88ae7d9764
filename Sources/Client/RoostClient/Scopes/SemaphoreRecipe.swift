import Foundation

/// A semaphore: each contender's session has acquired a key that is named after its ID, and the key
/// `.lock` beside those lists the holders.
struct SemaphoreRecipe: LockRecipe {
    let name: LockName
    /// Whether the place of a holder whose session has ended stays taken for its lock-delay.
    /// Consul's clients take it at once, while that holder may still be at work.
    let delaysPlaces: Bool
    let sender: any RequestSender
    let timing: Timing
    let sessionBehavior = "delete"

    static let flags: UInt64 = 0xe0f6_9a2b_aa41_4de0

    private struct Holders: Codable {
        var limit: Int
        var holders: [String: Bool]?

        enum CodingKeys: String, CodingKey {
            case limit = "Limit"
            case holders = "Holders"
        }

        /// Decodes the key's value. Returns nil if the key is not a semaphore's.
        static func stored(in record: KeyRecord) -> Holders? {
            guard record.flags == SemaphoreRecipe.flags else { return nil }
            return try? JSONDecoder().decode(Holders.self, from: record.bytes)
        }
    }

    private struct Reading {
        var holders: Set<String> = []
        /// The ModifyIndex of each living contender's key, by its session.
        var contenders: [String: UInt64] = [:]
        /// The ModifyIndex of `.lock`; 0 if it does not exist.
        var modifyIndex: UInt64 = 0
        var index: UInt64

        /// The holders whose sessions have ended.
        var dead: Set<String> { holders.filter { contenders[$0] == nil } }

        func fence(of session: String) -> UInt64? {
            holders.contains(session) ? contenders[session] : nil
        }
    }

    func heldKey(of session: String) -> String { name.prefix + session }

    /// The write that admits a holder also changes the holder's key, whose ModifyIndex is the
    /// fencing number. The index of `.lock` would not do, because the next holder may change it
    /// before it is read.
    func acquire(_ session: String, onWait: (String?) -> Void) async throws -> UInt64 {
        var index: UInt64?
        while true {
            var reading = try await read(after: index)
            index = nil
            if let fence = reading.fence(of: session) { return fence }
            guard reading.contenders[session] != nil else {
                guard let refusal = try await enter(session) else { continue }
                onWait(refusal.reason)
                try await timing.sleep(for: ClientLimits.lockDelayPause)
                continue
            }
            for holder in reading.dead where try await isVacated(by: holder, asking: session) {
                reading.holders.remove(holder)
            }
            if reading.holders.count < name.limit {
                reading.holders.insert(session)
                _ = try await transact([store(reading), hold(keyOf: session, by: session)])
                continue
            }
            onWait(nil)
            if reading.dead.isEmpty {
                index = reading.index
            } else {
                try await timing.sleep(for: ClientLimits.lockDelayPause)
            }
        }
    }

    func loss(of session: String, after index: inout UInt64?) async throws(RoostError) -> String? {
        do {
            let reading = try await read(after: index)
            index = reading.index
            return reading.fence(of: session) == nil ? "the session is no holder any more" : nil
        } catch {
            guard error.code == .conflict else { throw error }
            return error.message
        }
    }

    /// The loop needs no pause, because each failed check-and-set means that another contender has
    /// made progress.
    func release(_ session: String) async throws(RoostError) {
        while var reading = try await readToLeave(), reading.holders.remove(session) != nil {
            let list = store(reading)
            let write = APIRequest.putKey(
                list.key,
                value: list.value,
                flags: list.flags,
                ifIndex: list.index
            )
            if try await sender.decoded(Bool.self, from: write.urgent) { return }
        }
    }

    func removeKey() async throws(RoostError) -> Bool {
        guard let reading = try await readToLeave(),
            reading.holders == (delaysPlaces ? [] : reading.dead)
        else { return false }
        guard reading.modifyIndex > 0 else { return true }
        let deletion = APIRequest.deleteKey(name.key, ifIndex: reading.modifyIndex)
        return try await sender.decoded(Bool.self, from: deletion.urgent)
    }

    enum Removal { case gone, delayed, inUse }

    /// Deletes a `.lock` that has another limit, if all its users' sessions and their lock-delays
    /// have ended. Either limit may be 1, which stands for a lock.
    func removeOtherLimit(asking session: String) async throws -> Removal {
        let read = APIRequest.readKeys(name.prefix, isPrefix: true)
        let rows = try await sender.rows(KeyRecord.self, from: read).rows
        guard let record = rows.first(where: { $0.key == name.key }) else { return .gone }
        let unchanged = KeyOperation(verb: "check-index", key: name.key, index: record.modifyIndex)
        let deletion = KeyOperation(verb: "delete", key: name.key)
        if record.flags == MutexRecipe.flags {
            guard name.limit > 1 else { return .gone }
            guard record.session == nil else { return .inUse }
            let probe = KeyOperation(verb: "lock", key: name.key, session: session)
            if try await transact([unchanged, probe, deletion]) { return .gone }
            return try await transact([unchanged]) ? .delayed : .gone
        }
        guard let stored = Holders.stored(in: record) else { return .inUse }
        if name.limit > 1, stored.limit == name.limit { return .gone }
        let contenders = rows.filter { $0.key == $0.session.map(heldKey) }
        guard contenders.allSatisfy({ $0.session == session }) else { return .inUse }
        for holder in (stored.holders ?? [:]).keys {
            guard try await isVacated(by: holder, asking: session) else { return .delayed }
        }
        // If another contender has changed the key meanwhile, the caller's next read shows that.
        _ = try await transact([unchanged, deletion])
        return .gone
    }

    private func read(after index: UInt64?, isUrgent: Bool = false) async throws(RoostError)
        -> Reading
    {
        let request = APIRequest.readKeys(name.prefix, isPrefix: true)
        let listing = try await sender.rows(
            KeyRecord.self,
            from: isUrgent ? request.urgent : request,
            after: index
        )
        var reading = Reading(index: listing.index)
        for record in listing.rows {
            if let session = record.session { reading.contenders[session] = record.modifyIndex }
        }
        guard let record = listing.rows.first(where: { $0.key == name.key }) else { return reading }
        guard let stored = Holders.stored(in: record)
        else { throw RoostError(.conflict, "Existing key does not match semaphore use") }
        guard stored.limit == name.limit else {
            let message = "semaphore limit conflict (lock: \(stored.limit), local: \(name.limit))"
            throw RoostError(.conflict, message)
        }
        reading.holders = Set((stored.holders ?? [:]).keys)
        reading.modifyIndex = record.modifyIndex
        return reading
    }

    /// Reads the state for a release. Returns nil if `.lock` has another limit or another use.
    private func readToLeave() async throws(RoostError) -> Reading? {
        do { return try await read(after: nil, isUrgent: true) } catch {
            guard error.code == .conflict else { throw error }
            return nil
        }
    }

    /// Only this session uses the key, so it is refused only in the minute after a restore.
    /// - Returns: the refusal; nil if the session is a contender now.
    private func enter(_ session: String) async throws -> APIResponse? {
        let key = heldKey(of: session)
        let write = APIRequest.putKey(key, value: nil, flags: Self.flags, acquire: session)
        let response = try await sender.response(to: write.repeatable)
        return try response.decode(Bool.self, for: write) ? nil : response
    }

    /// Whether a dead holder's lock-delay has passed. This tries to acquire the holder's key, which
    /// the server refuses during the delay.
    private func isVacated(by holder: String, asking session: String) async throws -> Bool {
        guard delaysPlaces else { return true }
        let probe = hold(keyOf: holder, by: session)
        return try await transact([probe, KeyOperation(verb: "delete", key: probe.key)])
    }

    /// The operation that acquires a contender's key. It writes a new value, because a write that
    /// changes nothing would not raise the key's ModifyIndex.
    private func hold(keyOf owner: String, by session: String) -> KeyOperation {
        let (key, value) = (heldKey(of: owner), Data("holder".utf8))
        return KeyOperation(
            verb: "lock",
            key: key,
            value: value,
            flags: Self.flags,
            session: session
        )
    }

    private func store(_ reading: Reading) -> KeyOperation {
        let holders = Dictionary(uniqueKeysWithValues: reading.holders.map { ($0, true) })
        let value = APIRequest.json(Holders(limit: name.limit, holders: holders))
        return KeyOperation(
            verb: "cas",
            key: name.key,
            value: value,
            flags: Self.flags,
            index: reading.modifyIndex
        )
    }

    /// Runs a transaction, and returns false if a condition does not hold.
    private func transact(_ operations: [KeyOperation]) async throws -> Bool {
        let request = APIRequest.transaction(operations, what: "writing '\(name.key)'").repeatable
        do {
            _ = try await timing.finish(request, by: sender).results(of: request)
            return true
        } catch let error as RoostError where error.code == .conflict { return false }
    }
}
