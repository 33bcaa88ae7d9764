import Foundation

/// The requests by which a session takes and leaves a lock or a semaphore. Keys and flags are
/// those of `consul lock` and of Consul's Go client, so that all exclude each other.
///
/// A session serves one acquisition and is then destroyed. So a request that is repeated, or
/// arrives late, cannot disturb a later acquisition.
package protocol LockRecipe: Sendable {
    /// What the server does with the session's keys when it ends: "release" or "delete".
    var sessionBehavior: String { get }

    /// The key that a holder's session has acquired.
    func heldKey(of session: String) -> String

    /// Waits until the session is a holder. It may be called again after any failure.
    /// - Parameter onWait: gets the server's reason, if that has refused a free lock and said why.
    /// - Returns: the fencing number, which is an index of the log.
    func acquire(_ session: String, onWait: (_ reason: String?) -> Void) async throws -> UInt64

    /// Waits for a change after `index`, which it advances.
    /// - Returns: why the session is no longer a holder; nil if it is one.
    func loss(of session: String, after index: inout UInt64?) async throws(RoostError) -> String?

    /// Lets the next contender in without a lock-delay, if the session is a holder.
    func release(_ session: String) async throws(RoostError)

    /// Deletes `NAME/.lock` unless it is in use, and returns whether it is gone.
    func removeKey() async throws(RoostError) -> Bool
}

/// A lock or semaphore, by its name and the number of its places.
package struct LockName: Hashable, Sendable {
    package let name: String
    /// The name with a slash at its end, unless it is empty.
    let prefix: String
    package let limit: Int

    package init(_ name: String, limit: Int = 1) {
        prefix = name.isEmpty || name.utf8.last == UInt8(ascii: "/") ? name : name + "/"
        self.name = name
        self.limit = limit
    }

    package var key: String { prefix + ".lock" }

    /// Chooses the recipe. As with `consul lock -n`, a limit of 1 means a plain lock.
    /// - Parameters:
    ///   - holder: the value of a lock's key.
    ///   - delaysPlaces: whether a semaphore observes the lock-delay too.
    package func recipe(
        holder: String,
        delaysPlaces: Bool,
        sender: any RequestSender,
        timing: Timing = .system
    ) -> any LockRecipe {
        guard limit > 1 else {
            return MutexRecipe(key: key, value: Data(holder.utf8), sender: sender, timing: timing)
        }
        return SemaphoreRecipe(
            name: self,
            delaysPlaces: delaysPlaces,
            sender: sender,
            timing: timing
        )
    }
}
