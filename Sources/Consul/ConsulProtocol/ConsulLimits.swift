/// Limits and timeouts of the HTTP API, with Consul's defaults where they exist.
public struct ConsulLimits: Sendable {
    /// `limits.kv_max_value_size`: the body of a KV PUT, and a value in a transaction.
    public var valueBytesMax = 524_288
    /// Lifetime of a connection to a node that is not in a cluster yet.
    public var waitingMilliseconds: Int64 = 30_000
    /// `limits.txn_max_req_len`: the body of a transaction, unless `valueBytesMax` is higher.
    public var transactionBytesMax = 524_288
    /// Operations of a transaction: 128 since Consul 1.11 (64 in 1.8.7).
    public var transactionOperationsMax = 128
    /// The body of any other request; Consul has no limit here.
    public var bodyBytesMax = 2_097_152
    /// Nesting of JSON; Go 1.15 allows 10,000, which no request of the API needs.
    public var jsonDepthMax = 64
    /// The longest key. Log entries and responses contain it.
    public var keyBytesMax = 65_536
    /// Whether keys are refused that others may read as a path (`KeyRules`). Consul does so since
    /// 1.22, unless `disable_kv_key_validation` is set.
    public var validatesKeys = false

    /// `default_query_time` and `max_query_time`.
    public var waitDefaultMilliseconds: Int64 = 300_000
    public var waitMaxMilliseconds: Int64 = 600_000
    /// The random addition to a wait is at most its 1/16, as in Consul.
    public var waitJitterDivisor: Int64 = 16
    /// A blocking query whose evaluation took so long is not evaluated again for `throttleFactor`
    /// times as long, up to a maximum.
    public var throttleAfterMicroseconds: Int64 = 5_000
    public var throttleFactor: Int64 = 9
    public var throttleMillisecondsMax: Int64 = 1_000
    /// The clients of a blocking query among which the load of one evaluation is divided.
    public static let chargedWaitersMax = 16
    /// Shares for the clients without a token that one agent names at an HTTP port.
    public static let unprovenSharesMax = 16

    /// The body of a response as sent. Consul has no limit; a buffer holds 4 GiB.
    public var responseBytesMax = 1 << 30
    /// A body in a file: the pieces in which it is written and sent, and the disk space that it
    /// leaves free beside the room for the state's buffer.
    public static let bodyFilePieceBytes = 128 << 10
    public static let bodyFileFreeBytesMin = 128 << 20
    /// Connections per event loop.
    public var connectionsMax = 20_000
    /// Streams of HTTP/2 per event loop above which reads are refused; writes at twice as many.
    public var streamsMax = 250_000
    /// What the streams of one connection hold in requests, and in responses that are not sent
    /// yet. Above it requests are refused, and reads wait.
    public var streamsBytesMax = 64 << 20
    /// What one response counts at most, and the size up to which there is always room.
    public var streamShareBytesMax = 8 << 20
    public var streamSmallBytesMax = 4_096
    /// Small writes of a connection that the budget of its address does not count.
    public static let uncountedWritesMax = 32
    /// What a stream counts there beside its bytes.
    public static let streamOverheadBytes = 2_048
    /// Connections per event loop that are refused with a response at one time; more are closed
    /// without one.
    public var refusedConnectionsMax = 100
    /// A request must be complete within this time of its first byte, and the first one of a
    /// connection within this time of connecting. Between requests a connection may rest for ever,
    /// as in Consul.
    public var requestMillisecondsMax: Int64 = 60_000
    /// Interval of the search for stalled connections.
    public static let sweepMilliseconds: Int64 = 1_000
    /// How long the counts of members are kept: a worker's, and an event loop's own.
    public static let longMemberCountsMilliseconds: Int64 = 10_000
    public static let memberCountsMilliseconds: Int64 = 500
    /// An uploaded snapshot is written in pieces of this size. The client waits while so much
    /// is not written.
    public static let uploadPieceBytes = 256 << 10
    public static let uploadHeldBytesMax = 1 << 20
    /// How long a read may wait for its barrier.
    public var barrierMillisecondsMax: Int64 = 15_000
    /// How long an admin request may take; longer than the leader's own timeout.
    public var operationMillisecondsMax: Int64 = 40_000
    /// Different blocking queries per event loop. More are answered at once, as after a timeout.
    public var queriesMax = 50_000
    /// The memory of the parsed filters of those queries together.
    public var waitingFiltersBytesMax = 128 << 20

    /// Size and depth of a page of /v1/roost/znodes: each znode takes its event loop some
    /// microseconds.
    public var treeNodesMax = 500
    public var treeDepthMax = 1_000

    /// A page of keys, znodes, sessions or locks: its items by default and at most, the bytes
    /// after which it ends, and the rows that are read for it.
    public static let pageItems = 100
    public static let pageItemsMax = 1_000
    public static let pageBytesMax = 256 << 10
    public static let pageRowsMax = 2_000
    /// The text that a search looks for.
    public static let searchBytesMax = 256
    /// One turn of a search among keys or znodes, in the steps of a `StepBudget`: some thousand
    /// names. The walk of znodes copies each path several times, which counts too.
    public static let searchTurnSteps = 1_000_000
    /// A turn that needs more to get from one name to the next is given up.
    public static let searchStepsMax = 20_000_000
    public static let searchStepsPerPathByte = 4
    /// Nodes or services that are named with a cause of failures.
    public static let causeNamesMax = 32
    /// Keys or znodes that are listed with their session.
    public static let heldSampleMax = 10
    /// The most contenders that are read to find a lock's holders.
    public static let contendersMax = 1_000
    public static let contenderNameBytesMax = 256
    public static let semaphoreRecordBytesMax = 64 << 10
    /// `jute.maxbuffer`, for a write to a znode as ZooKeeper's protocol would encode it.
    public var znodeRequestBytesMax = 0xfffff

    /// What a change stream hands to its socket at a time, and so all that a slow client holds.
    public var changePieceBytesMax = 64 << 10
    /// Silence after which a stream gets `progress`, at the next sweep.
    public var changeProgressMilliseconds: Int64 = 9_000
    /// Streams end when their server has not heard of a leader for so long.
    public var changeLeaderlessMillisecondsMax: Int64 = 5_000
    /// What browsers are told to wait before they connect again.
    public static let changeRetryMilliseconds = 1_000
    /// Records that an event loop keeps for its streams: those that it has not looked at yet, and
    /// as many that concern a stream. A stream that needs older ones reads the files.
    public var changeFeedBytesMax = 16 << 20
    /// Encoded events that an event loop keeps for a second, and as much of the files.
    public var changeCacheBytesMax = 4 << 20
    /// How long an event loop looks for the topics of new changes at a time.
    public static let changeScanMicroseconds: Int64 = 500
    /// The least that a piece of a stream or search is charged: HTTP/2 writes it after the turn.
    public var changePieceStepsMin = 800
    public var changesMatchedPerStep = 4_096
    /// A page of history. The item that exceeds the bytes is its last.
    public var historyItemsDefault = 100
    public var historyItemsMax = 1_000
    public var historyPageBytesMax = 1 << 20
    public var historyItemsPerStep = 64
    /// After this time a search returns what it has found, and where to go on.
    public var historySearchMillisecondsMax: Int64 = 2_000
    /// Searches at a time per event loop.
    public var historySearchesMax = 128
    /// The memory for the names and old values of one undo or rewind.
    public var reversalHeldBytesMax = 128 << 20
    /// The part of a backup in one request for a rewind. It is in memory several times over: as the
    /// body, the old values and the entry. The longest value always fits.
    public var excerptBytesMax: Int {
        max(reversalHeldBytesMax / 8, max(valueBytesMax, znodeRequestBytesMax) + 4 * keyBytesMax)
    }
    /// Without ADMIN, a client raises the counter of a znode's sequential children only this far,
    /// so that it cannot make the counter overflow for others.
    public static let raisedSequenceMax: Int32 = 1 << 30
    /// The names that the refusal of an undo or rewind lists.
    public static let reversalNamesMax = 100
    /// How often a reader asks for history that is being fetched from peers.
    public static let historyFetchMilliseconds: Int64 = 100

    /// The description of a token, policy or role; the list of all is one response.
    public var tokenDescriptionBytesMax = 4_096
    /// The shortest life of a token that a client creates, as in Consul.
    public static let tokenLifeMillisecondsMin: Int64 = 60_000
    /// Rights in one request to /v1/internal/acl/authorize, as in Consul.
    public static let authorizationsMax = 64

    /// A prepared query as it is stored, and what a template's fields become together.
    public static let preparedQueryBytesMax = 64 << 10
    /// A name that templates are tried on; the nesting of `${...}`.
    public static let queryNameBytesMax = 1_024
    public static let interpolationDepthMax = 32
    /// The steps of a template's regexp for one name. Anybody can ask for a name, by DNS.
    static let templateStepsMax = 200_000
    /// Nesting of the JSON of a stored prepared query.
    static let storedDepthMax = 16

    /// A session's TTL.
    public var sessionTTLMillisecondsMin: Int64 = 10_000
    public var sessionTTLMillisecondsMax: Int64 = 86_400_000
    /// `check_output_max_size`.
    public var checkOutputBytesMax = 4_096
    /// `check_update_interval`; 0: a TTL check's new output is written at once.
    public var outputDelayMilliseconds: Int64 = 300_000
    /// Outputs of TTL checks that a server holds back. Further ones are written at once.
    public static let heldOutputsMax = 10_000
    public static let heldOutputsPerSweep = 200
    /// How long the catalog may take to show a held output that was sent, or a TTL's expiry.
    public static let heldOutputGraceMilliseconds: Int64 = 1_000
    /// Lower values of `deregister_critical_service_after` are raised to this.
    public var deregisterAfterMillisecondsMin: Int64 = 60_000
    /// How often a server checks that it is in the catalog; once a minute in Consul.
    public var registrationMilliseconds: Int64 = 30_000
    /// How long registrations wait for a new cluster to raise its level and list its servers.
    public static let startWaitMilliseconds: Int64 = 2_000
    /// Characters of an unknown parameter's name in the log: fewer than a token has.
    public static let loggedParameterLengthMax = 16
    /// The file of the changes that a server has taken without a leader.
    public static let pendingChangesBytesMax = 8 << 20
    /// How long a blocking query waits at most for what is not in the catalog yet.
    public static let pendingWaitMilliseconds: Int64 = 500
    /// A server that has not learnt the cluster's protection: how often it looks, how soon it asks
    /// again without a leader, and how long it holds a request.
    public static let protectionPollMilliseconds: Int64 = 10
    public static let protectionRetryMilliseconds: Int64 = 100
    public static let protectionHoldMilliseconds: Int64 = 7_000

    public init() {}
}
