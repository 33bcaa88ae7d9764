import Foundation

/// A lock: one key, which the holder's session has acquired.
struct MutexRecipe: LockRecipe {
    let key: String
    let value: Data
    let sender: any RequestSender
    let timing: Timing
    let sessionBehavior = "release"

    /// Marks a lock's key, as Consul's clients do.
    static let flags: UInt64 = 0x2ddc_cbc0_58a5_0c18

    private var read: APIRequest { .readKeys(key, isPrefix: false) }

    func heldKey(of session: String) -> String { key }

    /// Returns the key's ModifyIndex while the session holds it, which lies between this
    /// acquisition and the next. LockIndex cannot fence: it restarts when the key is deleted.
    func acquire(_ session: String, onWait: (String?) -> Void) async throws -> UInt64 {
        let write = APIRequest.putKey(key, value: value, flags: Self.flags, acquire: session)
            .named("acquiring lock '\(key)'").repeatable
        var index: UInt64?
        var refusal: APIResponse?
        while true {
            let listing = try await sender.rows(KeyRecord.self, from: read, after: index)
            let record = listing.rows.first
            if let record, record.flags != Self.flags {
                let kind =
                    record.flags == SemaphoreRecipe.flags ? "is a semaphore," : "exists but is"
                throw RoostError(.conflict, "key '\(key)' \(kind) not a lock; choose another name")
            }
            if let record, record.session == session { return record.modifyIndex }
            index = record?.session == nil ? nil : listing.index
            guard index != nil || refusal != nil else {
                let response = try await timing.finish(write, by: sender)
                if response.text != "true" { refusal = response }
                continue
            }
            onWait(refusal?.reason)
            refusal = nil
            // A lock that is free and yet was refused is probably in its lock-delay.
            if index == nil { try await timing.sleep(for: ClientLimits.lockDelayPause) }
        }
    }

    func loss(of session: String, after index: inout UInt64?) async throws(RoostError) -> String? {
        let listing = try await sender.rows(KeyRecord.self, from: read, after: index)
        index = listing.index
        guard let record = listing.rows.first else { return "key '\(key)' was deleted" }
        if record.session == session { return nil }
        return record.session.map { "session \($0) holds it" } ?? "it was released"
    }

    func release(_ session: String) async throws(RoostError) {
        let write = APIRequest.putKey(key, value: nil, flags: Self.flags, release: session)
        _ = try await sender.response(to: write.named("releasing '\(key)'").urgent)
    }

    func removeKey() async throws(RoostError) -> Bool {
        guard let record = try await sender.rows(KeyRecord.self, from: read.urgent).rows.first
        else { return true }
        guard record.session == nil, record.flags == Self.flags else { return false }
        let deletion = APIRequest.deleteKey(key, ifIndex: record.modifyIndex)
        return try await sender.decoded(Bool.self, from: deletion.named("removing '\(key)'").urgent)
    }
}
