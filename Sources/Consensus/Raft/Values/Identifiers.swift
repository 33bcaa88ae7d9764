/// The position of an entry in the log. The first entry has index 1; 0 means an empty log.
public struct LogIndex: RawRepresentable, Hashable, Comparable, Sendable {
    public var rawValue: UInt64

    public static let zero = LogIndex(0)

    public init(rawValue: UInt64) { self.rawValue = rawValue }
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    public var next: LogIndex { LogIndex(rawValue + 1) }

    /// The preceding index. Traps for index 0.
    public var previous: LogIndex { LogIndex(rawValue - 1) }

    public func advanced(by count: Int) -> LogIndex { LogIndex(rawValue + UInt64(count)) }

    /// The number of entries after `other`, up to this index; 0 if there are none.
    public func count(after other: LogIndex) -> Int {
        rawValue > other.rawValue ? Int(rawValue - other.rawValue) : 0
    }

    public static func < (left: LogIndex, right: LogIndex) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// An election term; it has at most one leader.
public struct Term: RawRepresentable, Hashable, Comparable, Sendable {
    public var rawValue: UInt64

    public static let zero = Term(0)

    public init(rawValue: UInt64) { self.rawValue = rawValue }
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    public var next: Term { Term(rawValue + 1) }

    public static func < (left: Term, right: Term) -> Bool { left.rawValue < right.rawValue }
}

/// An entry by its term and index. Of two logs, the one with the greater last position is more up
/// to date (thesis §3.6.1).
public struct LogPosition: Hashable, Comparable, Sendable {
    public var term: Term
    public var index: LogIndex

    public static let zero = LogPosition(term: .zero, index: .zero)

    public init(term: Term, index: LogIndex) {
        self.term = term
        self.index = index
    }

    public static func < (left: LogPosition, right: LogPosition) -> Bool {
        (left.term, left.index) < (right.term, right.index)
    }
}

/// A node's number in the cluster. 0 means none and is never assigned.
public struct NodeID: RawRepresentable, Hashable, Comparable, Sendable {
    public var rawValue: UInt64

    public init(rawValue: UInt64) { self.rawValue = rawValue }
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    public static func < (left: NodeID, right: NodeID) -> Bool { left.rawValue < right.rawValue }
}

/// Identifies a `LogWrite` when it is reported durable. IDs increase by one per write and restart
/// with the process.
public struct WriteID: RawRepresentable, Hashable, Comparable, Sendable {
    public var rawValue: UInt64

    public static let zero = WriteID(0)

    public init(rawValue: UInt64) { self.rawValue = rawValue }
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    public var next: WriteID { WriteID(rawValue + 1) }

    public static func < (left: WriteID, right: WriteID) -> Bool { left.rawValue < right.rawValue }
}

/// Identifies a read request. The caller chooses it and gets it back in a `ReadState`; one ID
/// usually covers a batch of client reads.
public struct ReadID: RawRepresentable, Hashable, Comparable, Sendable {
    public var rawValue: UInt64

    public init(rawValue: UInt64) { self.rawValue = rawValue }
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    public static func < (left: ReadID, right: ReadID) -> Bool { left.rawValue < right.rawValue }
}
