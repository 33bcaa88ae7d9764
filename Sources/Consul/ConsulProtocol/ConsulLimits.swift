public import Clocks

/// Limits and timeouts of the HTTP API, with Consul's defaults where they exist.
public struct ConsulLimits: Sendable {
    /// The longest body of a KV PUT, and the longest value in a transaction
    /// (`limits.kv_max_value_size`).
    public var valueBytesMax = 524_288
    /// Lifetime of a connection to a node that is not in a cluster yet.
    public var waitingMilliseconds: Int64 = 30_000
    /// The longest body of a transaction, unless `valueBytesMax` is higher
    /// (`limits.txn_max_req_len`).
    public var transactionBytesMax = 524_288
    /// The most operations in a transaction: 128 since Consul 1.11, and 64 in 1.8.7.
    public var transactionOperationsMax = 128
    /// The longest body of any other request. Consul has no limit here.
    public var bodyBytesMax = 2_097_152
    /// The deepest nesting of JSON. Go 1.15 allows 10,000, which no request of the API needs.
    public var jsonDepthMax = 64
    /// The longest key. Log entries and responses contain it.
    public var keyBytesMax = 65_536
    /// Whether keys that other programs could misread as a path are refused (`KeyRules`). Consul
    /// refuses them since 1.22, unless `disable_kv_key_validation` is set.
    public var validatesKeys = false

    /// `default_query_time` and `max_query_time`.
    public var waitDefaultMilliseconds: Int64 = 300_000
    public var waitMaxMilliseconds: Int64 = 600_000
    /// `discovery_max_stale`, or 0 if reads of the catalog and of health are default reads.
    public var discoveryStaleMillisecondsMax: Int64 = 0
    /// A server whose state is older than this answers `?cached` without waiting for its leader.
    public static let cachedContactMillisecondsMax: Milliseconds = 1_000
    /// How long the first run of a check without a `Timeout` is expected to take at most.
    static let firstProbeMilliseconds: Int64 = 30_000
    /// The jitter added to a wait is at most the wait divided by this, as in Consul.
    public var waitJitterDivisor: Int64 = 16
    /// If evaluating a blocking query takes this long, its next evaluation waits `throttleFactor`
    /// times as long as it took, up to `throttleMillisecondsMax`.
    public var throttleAfterMicroseconds: Microseconds = 5_000
    public var throttleFactor: Int64 = 9
    public var throttleMillisecondsMax: Milliseconds = 1_000
    /// The load of one evaluation of a blocking query is divided among at most this many clients.
    public static let chargedWaitersMax = 16
    /// The most lookups of waiting clients' rights without a pause, and the steps of each.
    public static let rightsChecksMax = 64
    public static let stepsPerRightsCheck = 400
    /// The most load shares for one agent's anonymous clients at an HTTP port, where the forwarded
    /// addresses could be forged.
    public static let unprovenSharesMax = 16

    /// The longest body of a response. Consul has no limit, but a buffer holds at most 4 GiB.
    public var responseBytesMax = 1 << 30
    /// A body that is kept in a file is written and sent in pieces of this size.
    public static let bodyFilePieceBytes = 128 << 10
    /// The most connections of one event loop.
    public var connectionsMax = 20_000
    /// Above this many HTTP/2 streams, an event loop refuses reads. It refuses writes at twice as
    /// many.
    public var streamsMax = 250_000
    /// The memory for the requests and unsent responses of one connection's streams. Above it, new
    /// requests are refused and reads wait.
    public var streamsBytesMax = 64 << 20
    /// One response counts towards `streamsBytesMax` with at most `streamShareBytesMax`. There is
    /// always room for a message of up to `streamSmallBytesMax`.
    public var streamShareBytesMax = 8 << 20
    public var streamSmallBytesMax = 4_096
    /// This many small writes of a connection do not count towards its address's memory budget.
    public static let uncountedWritesMax = 32
    /// The memory that a stream is charged in addition to its bytes.
    public static let streamOverheadBytes = 2_048
    /// The most connections that an event loop is refusing with a response at one time. Further
    /// ones are closed without a response.
    public var refusedConnectionsMax = 100
    /// A request must be complete within this time of its first byte, and the first one of a
    /// connection within this time of connecting. Between requests a connection may idle forever,
    /// as in Consul.
    public var requestMillisecondsMax: Milliseconds = 60_000
    /// Interval of the search for stalled connections.
    public static let sweepMilliseconds: Milliseconds = 1_000
    /// How long member counts are cached: the first limit applies if a worker thread counted them,
    /// the second if an event loop did.
    public static let longMemberCountsMilliseconds: Milliseconds = 10_000
    public static let memberCountsMilliseconds: Milliseconds = 500
    /// How much longer they are cached for the responses to agents' heartbeats.
    public static let fleetSizeMilliseconds: Milliseconds = 60_000
    /// An uploaded snapshot is written in pieces of this size. The client must wait while
    /// `uploadHeldBytesMax` are unwritten.
    public static let uploadPieceBytes = 256 << 10
    public static let uploadHeldBytesMax = 1 << 20
    /// How long a read may wait for its barrier.
    public var barrierMillisecondsMax: Milliseconds = 15_000
    /// How long an admin request may take; longer than the leader's own timeout.
    public var operationMillisecondsMax: Int64 = 40_000
    /// The most distinct blocking queries of one event loop. Further ones are answered at once, as
    /// after a timeout.
    public var queriesMax = 50_000
    /// The memory for the parsed filters of all those queries.
    public var waitingFiltersBytesMax = 128 << 20

    /// Size and depth of a page of /v1/roost/znodes: each znode takes its event loop some
    /// microseconds.
    public var treeNodesMax = 500
    public var treeDepthMax = 1_000
    /// The most znodes of one write to /v1/roost/subtree, and the most access lists that its line
    /// in the audit log names.
    public static let subtreeWritesMax = 10_000
    public static let auditedListsMax = 8

    /// The limits of a page of keys, znodes, sessions or locks: the default and largest number of
    /// items, the size at which the page ends, and the most rows that are read for it.
    public static let pageItems = 100
    public static let pageItemsMax = 1_000
    public static let pageBytesMax = 256 << 10
    public static let pageRowsMax = 2_000
    /// The longest text that a search may look for.
    public static let searchBytesMax = 256
    /// The steps of a `StepBudget` for one turn of a search among keys or znodes, enough for a few
    /// thousand names. The copies of each znode's path count too.
    public static let searchTurnSteps = 1_000_000
    /// A turn is given up if it needs more steps than this to get from one name to the next.
    public static let searchStepsMax = 20_000_000
    public static let searchStepsPerPathByte = 4
    /// The most nodes or services that are named for one cause of failures.
    public static let causeNamesMax = 32
    /// The most keys or znodes that are listed with their session.
    public static let heldSampleMax = 10
    /// The most contenders that are read to find a lock's holders.
    public static let contendersMax = 1_000
    public static let contenderNameBytesMax = 256
    public static let semaphoreRecordBytesMax = 64 << 10
    /// The longest write to a znode, measured as ZooKeeper's protocol would encode it
    /// (`jute.maxbuffer`).
    public var znodeRequestBytesMax = 0xfffff

    /// The most bytes that a change stream gives its socket at once. A slow client ties up no more
    /// memory than this.
    public var changePieceBytesMax = 64 << 10
    /// A stream that was silent for this long gets a `progress` event at the next sweep.
    public var changeProgressMilliseconds: Milliseconds = 9_000
    /// Streams end when their server has not heard of a leader for so long.
    public var changeLeaderlessMillisecondsMax: Milliseconds = 5_000
    /// How long browsers are told to wait before they connect again.
    public static let changeRetryMilliseconds = 1_000
    /// The memory for change records on an event loop. It applies once to the records not yet
    /// examined, and once to those that concern a stream. A stream that needs older records reads
    /// the files.
    public var changeFeedBytesMax = 16 << 20
    /// The memory for encoded events, which an event loop caches for a second. The same amount is
    /// allowed for data read from the files.
    public var changeCacheBytesMax = 4 << 20
    /// The memory for the large entries that an event loop has read from the files.
    package var largeSlicesBytesMax = 64 << 20
    /// How long an event loop spends at a time on matching new changes to topics.
    public static let changeScanMicroseconds: Microseconds = 500
    /// The fewest steps charged for a piece of a stream or search, since HTTP/2 writes it after the
    /// turn has ended.
    public var changePieceStepsMin = 800
    public var changesMatchedPerStep = 4_096
    /// The limits of a page of history. A page ends with the item that exceeds its size limit.
    public var historyItemsDefault = 100
    public var historyItemsMax = 1_000
    public var historyPageBytesMax = 1 << 20
    public var historyItemsPerStep = 64
    /// After this time a search returns what it has found, and a position from which to continue.
    public var historySearchMillisecondsMax: Milliseconds = 2_000
    /// The most concurrent searches of one event loop.
    public var historySearchesMax = 128
    /// The memory for the names and old values of one undo or rewind.
    public var reversalHeldBytesMax = 128 << 20
    /// The largest part of a backup that one rewind request may carry. It is in memory several
    /// times: as the body, the old values and the log entry. The longest value always fits.
    public var excerptBytesMax: Int {
        max(reversalHeldBytesMax / 8, max(valueBytesMax, znodeRequestBytesMax) + 4 * keyBytesMax)
    }
    /// Without ADMIN, a client raises the counter of a znode's sequential children only this far,
    /// so that it cannot make the counter overflow for others.
    public static let raisedSequenceMax: Int32 = 1 << 30
    /// The most names that are listed when an undo or rewind is refused, and the most writers that
    /// a rewind names.
    public static let reversalNamesMax = 100
    /// The most indexes, or ranges of them, that one undo takes.
    public static let undoRangesMax = 1_000
    /// For this long after a write, a rewind takes an HTTP client to be still running.
    public static let liveWriterMilliseconds: Int64 = 3_600_000
    /// How often a reader asks for history that is being fetched from peers.
    public static let historyFetchMilliseconds: Int64 = 100

    /// The longest description of a token, policy or role. It is limited because one response lists
    /// them all.
    public var tokenDescriptionBytesMax = 4_096
    /// The shortest life of a token that a client creates, as in Consul.
    public static let tokenLifeMillisecondsMin: Int64 = 60_000
    /// The most rights that one request to /v1/internal/acl/authorize may ask about, as in Consul.
    public static let authorizationsMax = 64

    /// The largest stored prepared query, and the largest total size of a template's rendered
    /// fields.
    public static let preparedQueryBytesMax = 64 << 10
    /// The longest name that is matched against templates, and the deepest nesting of `${...}`.
    public static let queryNameBytesMax = 1_024
    public static let interpolationDepthMax = 32
    /// The most steps that a template's regexp may take for one name. Anybody can ask for a name by
    /// DNS.
    static let templateStepsMax = 200_000
    /// The deepest nesting in the JSON of a stored prepared query.
    static let storedDepthMax = 16

    public var sessionTTLMillisecondsMin: Int64 = 10_000
    public var sessionTTLMillisecondsMax: Int64 = 86_400_000
    /// The longest output of a check (`check_output_max_size`).
    public var checkOutputBytesMax = 4_096
    /// How long a TTL check's new output is held back (`check_update_interval`). With 0 it is
    /// written at once.
    public var outputDelayMilliseconds: Int64 = 300_000
    /// The most outputs of TTL checks that a server holds back. Further ones are written at once.
    public static let heldOutputsMax = 10_000
    public static let heldOutputsPerSweep = 200
    /// How long the catalog may take to show a held output that was sent, or a TTL's expiry.
    public static let heldOutputGraceMilliseconds: Milliseconds = 1_000
    /// Lower values of `deregister_critical_service_after` are raised to this.
    public var deregisterAfterMillisecondsMin: Int64 = 60_000
    /// How often a server checks that it is in the catalog; once a minute in Consul.
    public var registrationMilliseconds: Int64 = 30_000
    /// How long registrations wait for a new cluster to list its servers.
    public static let startWaitMilliseconds: Milliseconds = 2_000
    /// The most characters of an unknown parameter's name that are logged, too few to reveal a
    /// token.
    public static let loggedParameterLengthMax = 16
    /// The size limit of the file with the changes that a server has accepted without a leader.
    public static let pendingChangesBytesMax = 8 << 20
    /// After this long without a leader, a server keeps such changes without waiting for one.
    public static let pendingAfterMilliseconds: Milliseconds = 5_000
    /// The longest wait of a blocking query for an entry that is not in the catalog yet.
    public static let pendingWaitMilliseconds: Int64 = 500
    /// Timings while a server does not yet know the cluster's `Protection`: the polling interval,
    /// the retry delay without a leader, and how long a request is held.
    public static let protectionPollMilliseconds: Milliseconds = 10
    public static let protectionRetryMilliseconds: Milliseconds = 100
    public static let protectionHoldMilliseconds: Milliseconds = 7_000

    public init() {}
}
