internal import Bytes
package import Raft

/// Describes a snapshot. Stored beside its file, and in the write-ahead log once it is durable.
///
///     | format version varint | index 8 | term 8 | bytes 8 | SHA-256 32
///     | membership index 8 | membership |
///
/// The file INDEX-TERM.manifest (or `nameWithSum`) holds "ROOSTSN1", the key, and the body framed
/// as a state record.
package struct SnapshotManifest: Hashable, Sendable {
    /// The newest format of a state that this version reads: `StateSummary.format` at
    /// `ClusterLevel.newest`.
    package static let formatVersion = 16
    static let magic: [UInt8] = Array("ROOSTSN1".utf8)

    /// The format of the state in the snapshot.
    package var formatVersion: Int
    package var index: LogIndex
    package var term: Term
    /// The membership in effect at `index`, and the index of its entry.
    package var membership: MembershipRecord
    /// The size of the copy of the state.
    package var byteCount: Int
    package var sha256: [UInt8]

    package init(
        index: LogIndex,
        term: Term,
        membership: MembershipRecord,
        byteCount: Int,
        sha256: [UInt8],
        formatVersion: Int
    ) {
        self.formatVersion = formatVersion
        self.index = index
        self.term = term
        self.membership = membership
        self.byteCount = byteCount
        self.sha256 = sha256
    }

    package var descriptor: SnapshotDescriptor {
        SnapshotDescriptor(index: index, term: term, membership: membership.membership)
    }

    /// "INDEX-TERM": the file names without extension.
    package var name: String { "\(index.rawValue)-\(term.rawValue)" }

    /// "INDEX-TERM-SUM": used if another snapshot has the files named "INDEX-TERM".
    package var nameWithSum: String { "\(name)-\(Hexadecimal.text(Array(sha256.prefix(4))))" }

    var key: [UInt8] { StoreKey.manifest(index: index, term: term) }

    var body: [UInt8] {
        var writer = ByteWriter(reserving: 128)
        writer.varint(UInt64(formatVersion))
        writer.integer(index.rawValue)
        writer.integer(term.rawValue)
        writer.integer(UInt64(byteCount))
        writer.append(sha256)
        writer.integer(membership.index.rawValue)
        MembershipCodec.write(membership.membership, to: &writer)
        return writer.bytes
    }

    init(body: [UInt8]) throws(Damage) {
        do {
            var reader = SpanReader(body.rawSpan)
            formatVersion = Int(clamping: try reader.varint())
            guard formatVersion <= SnapshotManifest.formatVersion else {
                throw BytesError.badTag(offset: 0, tag: UInt64(formatVersion))
            }
            index = LogIndex(try reader.integer())
            term = Term(try reader.integer())
            byteCount = Int(clamping: try reader.integer(as: UInt64.self))
            sha256 = try reader.bytes(32).copiedBytes()
            let membershipIndex = LogIndex(try reader.integer())
            membership = MembershipRecord(
                index: membershipIndex,
                membership: try MembershipCodec.read(&reader)
            )
        } catch {
            throw Damage(.snapshot, "manifest: \(error)")
        }
    }

    /// The content of the manifest's file, also sent to peers.
    package func encoded() throws(StoreError) -> [UInt8] {
        SnapshotManifest.magic + key + (try StateRecord.seal(body, under: key))
    }

    package init(encoded bytes: [UInt8]) throws(Damage) {
        let start = SnapshotManifest.magic.count
        guard bytes.count > start + 17, bytes.starts(with: SnapshotManifest.magic) else {
            throw Damage(.snapshot, "not a manifest")
        }
        let key = bytes.rawSpan.extracting(start..<(start + 17))
        let record = bytes.rawSpan.extracting((start + 17)..<bytes.count)
        try self.init(body: StateRecord.open(record, under: key))
    }
}

/// The log position and membership that a copy of the state covers.
package struct SnapshotCoverage: Hashable, Sendable {
    package var index: LogIndex
    package var term: Term
    package var membership: MembershipRecord
    /// The format of the copied state.
    package var formatVersion: Int

    package init(
        index: LogIndex,
        term: Term,
        membership: MembershipRecord,
        formatVersion: Int
    ) {
        self.formatVersion = formatVersion
        self.index = index
        self.term = term
        self.membership = membership
    }
}
