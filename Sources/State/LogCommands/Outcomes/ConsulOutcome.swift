public import Bytes

/// Why a Consul command failed. The front end chooses status and text; the associated values are
/// those that Consul's own message includes.
public enum ConsulError: Error, Equatable, Sendable {
    /// lock: `invalid session "..."`.
    case invalidSession(ByteString)
    /// lock or unlock with an empty session: `missing session`.
    case missingSession
    /// `Missing node registration`.
    case missingNode
    /// A check for a service that the node does not have:
    /// `failed inserting check: Missing service registration on node "N"`.
    case missingService(id: ByteString, node: ByteString)
    /// Session creation: `Missing check '...' registration`.
    case missingCheck(ByteString)
    /// Session creation: `Check '...' is in critical state`.
    case criticalCheck(ByteString)
    /// An update of a check that is not registered.
    case unknownCheck(ByteString)
    /// `Error while renaming Node ID: ID: Node name X is reserved by node ID with name NAME
    /// (ADDRESS)`.
    case nodeNameReserved(
        name: ByteString,
        id: ByteString,
        byID: ByteString,
        byName: ByteString,
        byAddress: ByteString
    )
    /// The command would cause more work on the catalog than one command may.
    case excessive
    case transaction(TransactionError)
    case token(TokenError)
}

/// Why one operation of a transaction failed.
public enum TransactionError: Error, Equatable, Sendable {
    /// `key "K" doesn't exist`.
    case keyMissing(ByteString)
    /// checkNotExists: `key "K" exists`.
    case keyExists(ByteString)
    /// `failed to set key "K", index is stale`.
    case setStale(ByteString)
    /// `failed to delete key "K", index is stale`.
    case deleteStale(ByteString)
    /// `failed to lock key "K", lock is already held` and the like.
    case lockHeld(ByteString)
    /// lock: `lock is already held` for a key under lock-delay.
    case lockDelayed(ByteString)
    /// `failed to unlock key "K", lock isn't held, or is held by another session`.
    case notHeld(ByteString)
    /// checkIndex: the key has another ModifyIndex.
    case indexMismatch(key: ByteString, current: UInt64, wanted: UInt64)
    /// checkSession: another session (empty: none) holds the key.
    case sessionMismatch(key: ByteString, current: ByteString, wanted: ByteString)
    case nodeMissing(ByteString)
    /// `failed to set node "N", index is stale`, or the same for a deletion.
    case nodeStale(ByteString, deleting: Bool)
    case serviceMissing(node: ByteString, id: ByteString)
    case serviceStale(node: ByteString, id: ByteString, deleting: Bool)
    case checkMissing(node: ByteString, id: ByteString)
    case checkStale(node: ByteString, id: ByteString, deleting: Bool)
}

/// A failed operation, by its position in the transaction.
public struct TransactionFailure: Equatable, Sendable {
    public var operation: Int
    public var error: ConsulError

    public init(operation: Int, error: ConsulError) {
        self.operation = operation
        self.error = error
    }
}

/// One result of a transaction, in the order of the operations; deletes and most checks add none.
public enum TransactionResult: Equatable, Sendable {
    /// `withValue` is false where JSON has a null value: everything but get and get-tree.
    case key(KeyRecord, withValue: Bool)
    case node(NodeRecord)
    case service(ServiceRecord)
    case check(CheckRecord)
}

/// A transaction's results; or all its errors, and then it had no effect.
public struct TransactionOutcome: Equatable, Sendable {
    public var results: [TransactionResult]
    public var failures: [TransactionFailure]
    /// The results exceed `bytesMax` and are left out. The transaction was applied nevertheless.
    public var isTooLong = false

    /// Limit for the keys and values in one response. Results are built in memory, as records and
    /// then as text, and a small transaction may read a large tree many times.
    public static let bytesMax = 128 << 20

    public init(results: [TransactionResult] = [], failures: [TransactionFailure] = []) {
        self.results = results
        self.failures = failures
    }
}

/// The outcome of a Consul command.
public enum ConsulOutcome: Equatable, Sendable {
    indirect case failed(ConsulError)
    /// The response to a KV write, true or false. False if a condition did not hold: cas, a lock
    /// held by another session or under lock-delay, an unlock by a session that is not the holder.
    case key(Bool)
    indirect case transaction(TransactionOutcome)
    case sessionCreated
    /// The session was destroyed, or did not exist.
    case sessionDestroyed
    case registered
    case deregistered
    case checkUpdated
    /// A rescue has moved or passed over this many of its services. The others need another entry.
    case rescued(count: Int)
    case reaped(count: Int)
    /// The token as it is now, also after a bootstrap.
    indirect case token(TokenRecord)
    /// The written token and the names of its policies and roles, from level 3 on.
    indirect case linkedToken(TokenRecord, LinkNames)
    indirect case aclObject(ACLObjectRecord, LinkNames)
    case object(ObjectOutcome)
    case tokensInitialized
    /// A token or other ACL object was deleted, or did not exist.
    case tokenDeleted
    /// Nothing was done, because the expiry was detected in another term.
    case expiryOutdated
}
