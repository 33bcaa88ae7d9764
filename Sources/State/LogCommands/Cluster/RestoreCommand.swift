public import Bytes

/// The steps that load a snapshot into a running cluster, from level 4 on. Its rows are staged in
/// pieces, and one entry puts them in the place of the live ones. Each step may be repeated.
///
/// ```
/// each            the restore's random ID, UInt64
/// beginRestore    `RestoreScope` and `RestoreTerms`, the snapshot's summary: byte string
/// stageRestore    the piece's number varint, its rows: byte string
/// finishRestore   number of pieces varint
/// abandonRestore  0; or 1, number of pieces varint
/// ```
public struct RestoreCommand: Equatable, Sendable {
    public enum Step: Equatable, Sendable {
        /// The terms are nil below level 13.
        case begin(RestoreScope, summary: [UInt8], RestoreTerms? = nil)
        /// Pieces are numbered from 0.
        case stage(number: UInt64, rows: [UInt8])
        case finish(pieceCount: UInt64)
        /// Drops the restore. If a count is given, exactly that many pieces must be staged, so that
        /// a restore which has made progress since is kept.
        case abandon(ifPieceCount: UInt64?)
    }

    /// The random ID that all steps of one restore share. It is never 0.
    public var id: UInt64
    public var step: Step

    public init(id: UInt64, _ step: Step) {
        self.id = id
        self.step = step
    }

    public var kind: CommandKind {
        switch step {
        case .begin: .beginRestore
        case .stage: .stageRestore
        case .finish: .finishRestore
        case .abandon: .abandonRestore
        }
    }

    public func encode(_ header: CommandHeader) -> [UInt8] {
        var writer = ByteWriter(reserving: 256)
        header.encode(kind, into: &writer)
        writer.integer(id)
        switch step {
        case .begin(let scope, let summary, let terms):
            scope.encode(with: terms, into: &writer)
            writer.varBytes(summary)
        case .stage(let number, let rows):
            writer.varint(number)
            writer.varBytes(rows)
        case .finish(let pieceCount): writer.varint(pieceCount)
        case .abandon(let pieceCount):
            writer.bool(pieceCount != nil)
            if let pieceCount { writer.varint(pieceCount) }
        }
        return writer.bytes
    }

    @_lifetime(reader: copy reader)
    init(_ kind: CommandKind, from reader: inout SpanReader) throws(BytesError) {
        id = try reader.integer()
        switch kind {
        case .beginRestore:
            let (scope, terms) = try RestoreScope.decode(from: &reader)
            step = .begin(scope, summary: try reader.byteArray(), terms)
        case .stageRestore:
            let number = try reader.varint()
            step = .stage(number: number, rows: try reader.byteArray())
        case .finishRestore: step = .finish(pieceCount: try reader.varint())
        case .abandonRestore:
            let hasCount = try reader.bool()
            step = .abandon(ifPieceCount: hasCount ? try reader.varint() : nil)
        default: throw .badTag(offset: 1, tag: UInt64(kind.rawValue))
        }
    }

    /// The fields for the log inspector. The rows are left out, because they contain secrets.
    var fields: [CommandSummary.Field] {
        var fields = [CommandSummary.Field("restore", Hexadecimal.text(id))]
        switch step {
        case .begin(let scope, _, let terms):
            fields.append(.init("scope", "\(scope)"))
            if terms?.revivesTokens == true { fields.append(.init("revivesTokens", "true")) }
            if terms?.delaysLocks == true { fields.append(.init("delaysLocks", "true")) }
        case .stage(let number, let rows):
            fields.append(.init("piece", "\(number)"))
            fields.append(.init("dataBytes", "\(rows.count)"))
        case .finish(let count): fields.append(.init("pieces", "\(count)"))
        case .abandon(let count): if let count { fields.append(.init("pieces", "\(count)")) }
        }
        return fields
    }
}

/// What a restore replaces. Members, the cluster's ID and its level always stay.
public enum RestoreScope: UInt8, Sendable {
    case everything = 1
    /// Keys, Consul's sessions, the catalog, ACLs and stored objects; znodes and their sessions
    /// stay.
    case consul = 2
    /// Znodes, their access lists and sessions; Consul's data stays.
    case zooKeeper = 3

    public var hasZnodes: Bool { self != .consul }
    public var hasConsulData: Bool { self != .zooKeeper }

    private static let termsBit: UInt8 = 0x80
    private static let delayBit: UInt8 = 0x40
    private static let decisionBit: UInt8 = 0x20

    public func encode(with terms: RestoreTerms?, into writer: inout ByteWriter) {
        guard let terms else { return writer.integer(rawValue) }
        var tag = rawValue | Self.termsBit
        if terms.delaysLocks { tag |= Self.delayBit }
        if terms.decision != nil { tag |= Self.decisionBit }
        writer.integer(tag)
        writer.bool(terms.revivesTokens)
        writer.varBytes(terms.cluster.bytes)
        guard let decision = terms.decision else { return }
        writer.varint(decision.foreignIndex)
        writer.varBytes(decision.condition)
    }

    @_lifetime(reader: copy reader)
    public static func decode(from reader: inout SpanReader) throws(BytesError)
        -> (scope: RestoreScope, terms: RestoreTerms?)
    {
        let offset = reader.offset
        let tag: UInt8 = try reader.integer()
        let flags = tag & termsBit != 0 ? termsBit | delayBit | decisionBit : 0
        guard let scope = RestoreScope(rawValue: tag & ~flags) else {
            throw .badTag(offset: offset, tag: UInt64(tag))
        }
        guard tag & termsBit != 0 else { return (scope, nil) }
        let revivesTokens = try reader.bool()
        let cluster = ByteString(try reader.byteArray())
        var terms = RestoreTerms(cluster: cluster, revivesTokens: revivesTokens)
        terms.delaysLocks = tag & delayBit != 0
        if tag & decisionBit != 0 {
            let (index, condition) = (try reader.varint(), try reader.byteArray())
            terms.decision = RestoreDecision(foreignIndex: index, condition: condition)
        }
        return (scope, terms)
    }
}

/// What decides, from level 13 on, which of the snapshot's sessions and tokens return.
///
/// ```
/// the scope UInt8, plus 0x80 if terms follow: revivesTokens 0/1, cluster byte string
///                  with terms, plus 0x40 for delaysLocks
///                  with terms, plus 0x20 if these follow: foreignIndex varint, condition bytes
/// ```
public struct RestoreTerms: Equatable, Sendable {
    /// The ID of the snapshot's cluster; empty if it has none.
    public var cluster: ByteString
    /// Whether the tokens that the running cluster has deleted return.
    public var revivesTokens: Bool
    /// Whether another cluster's sessions end, and a `FirstDelay` begins. Needs level 14.
    public var delaysLocks = false
    /// Set from level 15 on.
    public var decision: RestoreDecision?

    public init(cluster: ByteString = "", revivesTokens: Bool = false) {
        self.cluster = cluster
        self.revivesTokens = revivesTokens
    }
}

/// What the proposer of a restore tells its last step, from level 15 on. The rights that survive
/// are already in the staged rows.
public struct RestoreDecision: Equatable, Sendable {
    /// The lowest index of the restore, if the snapshot is another cluster's.
    public var foreignIndex: UInt64
    /// A hash of the running cluster's rights, as the proposer has seen them. The last step fails
    /// if it finds others. Empty if no rights are to survive.
    public var condition: [UInt8]

    public init(foreignIndex: UInt64, condition: [UInt8]) {
        self.foreignIndex = foreignIndex
        self.condition = condition
    }
}

/// The outcome of a `RestoreCommand`.
public enum RestoreOutcome: Equatable, Sendable {
    /// The restore goes on.
    case staged
    /// The restore has taken effect, by this entry or an earlier one.
    case restored(index: UInt64)
    /// Another restore is under way.
    case busy
    /// The restore is not under way, and has changed nothing.
    case dropped
    /// Rights have changed since the `RestoreDecision`, so the restore was dropped.
    case outdated
    /// The step is malformed or does not fit the state; the text says why.
    case invalid(String)
}
