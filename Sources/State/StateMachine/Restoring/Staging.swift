internal import Bytes
import Invariants
internal import LMDB
internal import LogCommands

/// The restore that is under way. Its pieces wait in the table `meta`, where no client sees them.
///
/// ```
/// "restore"                                    ID, pieces, bytes: UInt64; time of the last step
///                                              Int64; `RestoreScope` and `RestoreTerms`; position
///                                              of the last row: byte string; the snapshot's
///                                              summary to the end
/// "restore" 00 piece UInt64, chunk UInt32      a part of a piece
/// "restore" 01 `Survivors.Mark`, SHA-256       nothing; only within the last step
/// ```
public struct Staging: Equatable, Sendable {
    public internal(set) var id: UInt64
    public internal(set) var pieceCount: UInt64 = 0
    var byteCount: UInt64 = 0
    var steppedAtMilliseconds: Int64
    var scope: RestoreScope
    var terms: RestoreTerms?
    /// The `RestoredRow.position` of the last staged row.
    var position: ByteString = ""
    var snapshot: StateSummary

    static let key = Array("restore".utf8)
    static let chunkTag = key + [0]
    static let markTag = key + [1]

    static func prefix(ofPiece number: UInt64) -> [UInt8] {
        var writer = ByteWriter(reserving: 24)
        writer.append(chunkTag)
        writer.integer(number)
        return writer.bytes
    }

    func encode(into writer: inout ByteWriter) {
        writer.integer(id)
        writer.integer(pieceCount)
        writer.integer(byteCount)
        writer.integer(steppedAtMilliseconds)
        scope.encode(with: terms, into: &writer)
        writer.varBytes(position.bytes)
        snapshot.encode(into: &writer)
    }
}

extension Staging {
    init(decoding span: RawSpan) throws(StateError) {
        var reader = SpanReader(span)
        do throws(BytesError) {
            id = try reader.integer()
            pieceCount = try reader.integer()
            byteCount = try reader.integer()
            steppedAtMilliseconds = try reader.integer()
            (scope, terms) = try RestoreScope.decode(from: &reader)
            position = ByteString(copying: try reader.varBytes())
        } catch { throw .damaged(table: "meta", detail: "restore: \(error)") }
        snapshot = try StateSummary(decoding: reader.rest())
    }
}

extension StateView {
    public var staging: Staging? {
        get throws(StateError) {
            let key = Staging.key
            guard let span = try get(key.rawSpan, in: tables.meta) else { return nil }
            return try Staging(decoding: span)
        }
    }
}

/// Rules for the steps of a restore. Until the last, they change nothing that a client sees.
extension ApplyTransaction {
    mutating func apply(_ command: RestoreCommand) throws(StateError) -> RestoreOutcome {
        guard summary.level >= .four else { return .invalid("the cluster is below level 4") }
        guard command.id != 0 else { return .invalid("the restore has no ID") }
        if command.id == summary.restores.id { return .restored(index: summary.restores.index) }
        if case .begin(let scope, let snapshot, let terms) = command.step {
            return try beginStaging(id: command.id, scope, terms, snapshot: snapshot)
        }
        guard let staging = try view.staging, staging.id == command.id else { return .dropped }
        switch command.step {
        case .begin: return .staged
        case .stage(let number, let rows): return try stage(rows, number: number, in: staging)
        case .finish(let pieceCount):
            guard pieceCount == staging.pieceCount else { return .invalid("pieces are missing") }
            guard staging.snapshot.level == summary.level else {
                return .invalid("the cluster's level has risen meanwhile")
            }
            guard try meetsCondition(of: staging) else {
                try dropStaging()
                return .outdated
            }
            try replaceRows(by: staging)
            return .restored(index: entry.index)
        case .abandon(let pieceCount):
            guard pieceCount == nil || pieceCount == staging.pieceCount else { return .staged }
            try dropStaging()
            return .dropped
        }
    }

    private mutating func beginStaging(
        id: UInt64,
        _ scope: RestoreScope,
        _ terms: RestoreTerms?,
        snapshot bytes: [UInt8]
    ) throws(StateError) -> RestoreOutcome {
        invariant(id != summary.restores.id, "a finished restore does not begin again")
        guard let snapshot = try? StateSummary(decoding: bytes.rawSpan),
            snapshot.level == summary.level
        else { return .invalid("the snapshot is not at the cluster's level") }
        guard (terms?.decision != nil) == (summary.level >= .fifteen) else {
            return .invalid("the restore was not prepared for the cluster's level")
        }
        guard
            max(snapshot.clientIndex, terms?.decision?.foreignIndex ?? 0) <= RestoreLimits.indexMax
        else {
            return .invalid("the snapshot's index is too high")
        }
        let now = entry.steadyMilliseconds
        if let other = try view.staging {
            if other.id == id { return .staged }
            if now &- other.steppedAtMilliseconds < RestoreLimits.idleMilliseconds { return .busy }
            try dropStaging()
        }
        var staging = Staging(id: id, steppedAtMilliseconds: now, scope: scope, snapshot: snapshot)
        if summary.level >= .thirteen { staging.terms = terms }
        try store(staging)
        return .staged
    }

    private mutating func stage(
        _ piece: [UInt8],
        number: UInt64,
        in old: Staging
    ) throws(StateError) -> RestoreOutcome {
        if number < old.pieceCount { return .staged }
        guard number == old.pieceCount else { return .invalid("pieces are missing") }
        guard let position = old.position(after: piece) else {
            return .invalid("piece \(number) has rows that no state has")
        }
        invariant(position >= old.position, "staged rows ascend")
        let prefix = Staging.prefix(ofPiece: number)
        let chunkBytes = RestoreLimits.chunkBytes(at: summary.level)
        let starts = stride(from: 0, to: piece.count, by: chunkBytes)
        for (chunk, start) in starts.enumerated() {
            var key = KeyBuffer()
            key.append(prefix.rawSpan)
            key.append(integer: UInt32(truncatingIfNeeded: chunk))
            let end = min(start + chunkBytes, piece.count)
            try put(key.span, piece.rawSpan.extracting(start..<end), in: tables.meta)
        }
        var staging = old
        staging.pieceCount += 1
        staging.byteCount += UInt64(piece.count)
        staging.steppedAtMilliseconds = entry.steadyMilliseconds
        staging.position = position
        try store(staging)
        return .staged
    }

    private mutating func store(_ staging: Staging) throws(StateError) {
        invariant(summary.level >= .four, "older levels have no restores")
        invariant(staging.id != 0, "a restore has an ID")
        var writer = takeWriter()
        staging.encode(into: &writer)
        let key = Staging.key
        try put(key.rawSpan, writer.bytes.rawSpan, in: tables.meta)
        giveBack(writer)
    }

    func stagedPiece(_ number: UInt64) throws(StateError) -> [UInt8] {
        var writer = ByteWriter(reserving: RestoreLimits.pieceBytes)
        let prefix = Staging.prefix(ofPiece: number)
        try view.scan(prefix.rawSpan, in: tables.meta) { _, chunk throws(StateError) in
            writer.append(chunk)
            return true
        }
        return writer.bytes
    }

    /// Deletes the restore that is under way, if there is one.
    mutating func dropStaging() throws(StateError) {
        try deleteRows(withPrefix: Staging.key, in: tables.meta) { _ in true }
    }
}

extension Staging {
    /// The position of the piece's last row. Nil if storing the rows would fail, or break a later
    /// write: that would stop every member.
    fileprivate func position(after piece: [UInt8]) -> ByteString? {
        guard let rows = RestoredRow.all(in: piece) else { return nil }
        var last = position
        for row in rows {
            let next = row.position(in: piece)
            let key = piece.rawSpan.extracting(row.key)
            guard last < next, (1...RestoreLimits.keyBytesMax).contains(key.byteCount),
                row.table.takes(key, in: scope)
            else { return nil }
            // Later entries append their blobs, so no restored blob may sort after theirs.
            if row.table == .blobs, key.byteCount != 16 || key[word: 0] > snapshot.clientIndex {
                return nil
            }
            last = next
        }
        return last
    }
}
