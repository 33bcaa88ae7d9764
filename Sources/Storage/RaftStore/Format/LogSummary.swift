internal import Bytes
internal import Raft

/// The part of a log that neither the state nor a peer can replace. The `IntegrityMarker` has a
/// second copy of it, in hexadecimal digits:
///
///     | checksum 8 | term 8 | vote 8 | last term 8 | last index 8
///     | (length varint, membership record) * any |
///
/// The checksum is the XXH64 of the rest. A new term or vote changes only the marker's first
/// sector, and not its length.
package struct LogSummary: Hashable, Sendable {
    var term: Term
    var vote: NodeID?
    /// The last entry when the summary was written.
    var end: LogPosition
    var memberships: [MembershipRecord]

    init(_ commit: LogCommit, memberships: [MembershipRecord]) {
        (term, vote, end) = (commit.hardState.term, commit.hardState.vote, commit.end)
        self.memberships = memberships
    }

    /// Fails if the text is damaged.
    init?(text: Substring) {
        let digits = Array(text.utf8)
        let bytes = stride(from: 1, to: digits.count, by: 2).compactMap { second in
            UInt8(String(decoding: digits[(second - 1)...second], as: UTF8.self), radix: 16)
        }
        do {
            var reader = SpanReader(bytes.rawSpan)
            let checksum: UInt64 = try reader.integer()
            guard checksum == XXH64.hash(Array(bytes.dropFirst(8))) else { return nil }
            term = Term(try reader.integer())
            let voted: UInt64 = try reader.integer()
            vote = voted == 0 ? nil : NodeID(voted)
            end = LogPosition(
                term: Term(try reader.integer()),
                index: LogIndex(try reader.integer())
            )
            memberships = []
            while !reader.isAtEnd {
                memberships.append(
                    try MembershipRecordCodec.record(reader.varBytes().copiedBytes())
                )
            }
        } catch { return nil }
    }

    var text: String {
        var body = ByteWriter()
        for number in [term.rawValue, vote?.rawValue ?? 0, end.term.rawValue, end.index.rawValue] {
            body.integer(number)
        }
        for record in memberships { body.varBytes(MembershipRecordCodec.body(record)) }
        return Hexadecimal.text(XXH64.hash(body.bytes)) + Hexadecimal.text(body.bytes)
    }

    /// Whether the term or the vote was stored after this hard state.
    func isLater(than other: HardState) -> Bool {
        term > other.term || term == other.term && vote != nil && other.vote == nil
    }
}
