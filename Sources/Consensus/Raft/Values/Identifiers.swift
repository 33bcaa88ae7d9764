/// The position of an entry in the log. The first entry has index 1; 0 means an empty log.
package struct LogIndex: RawRepresentable, Hashable, Comparable, Sendable {
    package var rawValue: UInt64

    package static let zero = LogIndex(0)

    package init(rawValue: UInt64) { self.rawValue = rawValue }
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }

    package var next: LogIndex { LogIndex(rawValue + 1) }

    /// The preceding index. Traps for index 0.
    package var previous: LogIndex { LogIndex(rawValue - 1) }

    package func advanced(by count: Int) -> LogIndex { LogIndex(rawValue + UInt64(count)) }

    /// The number of entries after `other`, up to this index; 0 if there are none.
    package func count(after other: LogIndex) -> Int {
        rawValue > other.rawValue ? Int(rawValue - other.rawValue) : 0
    }

    package static func < (left: LogIndex, right: LogIndex) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// An election term; it has at most one leader.
package struct Term: RawRepresentable, Hashable, Comparable, Sendable {
    package var rawValue: UInt64

    package static let zero = Term(0)

    package init(rawValue: UInt64) { self.rawValue = rawValue }
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }

    package var next: Term { Term(rawValue + 1) }

    package static func < (left: Term, right: Term) -> Bool { left.rawValue < right.rawValue }
}

/// An entry by its term and index. Of two logs, the one with the greater last position is more up
/// to date (thesis §3.6.1).
package struct LogPosition: Hashable, Comparable, Sendable {
    package var term: Term
    package var index: LogIndex

    package static let zero = LogPosition(term: .zero, index: .zero)

    package init(term: Term, index: LogIndex) {
        self.term = term
        self.index = index
    }

    package static func < (left: LogPosition, right: LogPosition) -> Bool {
        (left.term, left.index) < (right.term, right.index)
    }
}

/// A node's number in the cluster. 0 means none and is never assigned.
package struct NodeID: RawRepresentable, Hashable, Comparable, Sendable {
    package var rawValue: UInt64

    package init(rawValue: UInt64) { self.rawValue = rawValue }
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }

    package static func < (left: NodeID, right: NodeID) -> Bool { left.rawValue < right.rawValue }
}

/// Identifies a `LogWrite` when it is reported durable. IDs increase by one per write and restart
/// with the process.
package struct WriteID: RawRepresentable, Hashable, Comparable, Sendable {
    package var rawValue: UInt64

    package static let zero = WriteID(0)

    package init(rawValue: UInt64) { self.rawValue = rawValue }
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }

    package var next: WriteID { WriteID(rawValue + 1) }

    package static func < (left: WriteID, right: WriteID) -> Bool { left.rawValue < right.rawValue }
}

/// Identifies a read request. The caller chooses it and gets it back in a `ReadState`; one ID
/// usually covers a batch of client reads.
package struct ReadID: RawRepresentable, Hashable, Comparable, Sendable {
    package var rawValue: UInt64

    package init(rawValue: UInt64) { self.rawValue = rawValue }
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }

    package static func < (left: ReadID, right: ReadID) -> Bool { left.rawValue < right.rawValue }
}
