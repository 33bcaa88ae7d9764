internal import Bytes
internal import IPAddresses
internal import LogCommands

/// The format of records. They follow each other by rising index, and each stands alone.
///
/// ```
/// record   UInt32 bytes that follow; UInt8 version, 1; UInt8 kept, 1 or 0; index varint;
///          the leader's time in milliseconds, zig-zag; UInt32 bytes of the author; author;
///          if kept: items; else for keys, znodes and services: nullable, the common prefix of
///          the names that changed; then perhaps guarded items. From level 9 on, kept may be 2:
///          as 0, and the prefixes are followed by the number of deleted keys, a varint
/// author   UInt8 marks: 1 IPv4, 2 IPv6, 4 token, 8 session, 16 identities
///          [1] UInt32 [2] 16 bytes, and the port UInt16; [4] accessor, 16 bytes; [8] Int64;
///          [16] `IdentityList`
/// item     UInt8 `Tag`; UInt32 bytes that follow; then a node, or a change
/// node     row; checks. It belongs to the sets of instances that follow, and has no ordinal.
/// change   name and scope, byte strings; then by kind:
/// key      (scope: a byte if a session held the key before, else empty) previous index varint; for
///          a set: CreateIndex, LockIndex, flags: varints, session and value: byte strings;
///          previous
/// znode    (scope: `ACLCodec`, empty if open) previous index varint; stat; data nullable; previous
/// former   follows a znode whose tag says so: `ACLCodec`, empty if open; the stored owner Int64;
///          UInt32 bytes of the list. Written from level 8 on, as older versions lack those tags
/// service  (scope: the node's name) ID byte string; for a set: the row's node byte string, row,
///          checks
/// previous absent, or: flags varint, value nullable
/// stat     czxid, mzxid - czxid, pzxid - czxid: varints; ctime, mtime - ctime, version, cversion,
///          aversion, owner, data length, children: zig-zag. A deletion's owner is the stored one,
///          which may mark a container or a TTL
/// checks   count varint; for each: time of its status zig-zag, row
/// row      CreateIndex, ModifyIndex: varints; UInt32 bytes that follow; `Definition`
/// nullable varint length + 1 and the bytes, or 0
/// ```
///
/// A new access list beyond `RecordLimits` has null for the data, and the true length in its
/// stat. Versions up to 0.15.0 would rewind the znode to that null, so the item is guarded: they
/// stop reading after the prefixes, and see a gap at this path. Later versions count it as kept.
enum RecordFormat {
    static let version: UInt8 = 1
    static let lengthBytes = 4
    /// The offset of the flag "kept" within a record.
    static let keptOffset = 5
    static let onlyCounted: UInt8 = 2
    /// The largest size of the fields that precede the author's identities.
    static var headBytesMax: Int { 2 * lengthBytes + 2 + 2 * ByteWriter.varintBytesMax + 43 }
    static var statBytesMax: Int { 11 * ByteWriter.varintBytesMax }

    enum Tag: UInt8 {
        case node = 0
        case keySet, keyDelete
        case znodeCreate, znodeSet, znodeACL, znodeDelete
        case serviceSet, serviceDelete
        case znodeSetWithFormer, znodeACLWithFormer

        var hasFormer: Bool { self == .znodeSetWithFormer || self == .znodeACLWithFormer }

        var kind: ChangeKind {
            switch self {
            case .keySet, .keyDelete: .key
            case .znodeCreate, .znodeSet, .znodeACL, .znodeDelete: .znode
            case .znodeSetWithFormer, .znodeACLWithFormer: .znode
            case .node, .serviceSet, .serviceDelete: .service
            }
        }

        var action: ChangeAction {
            switch self {
            case .znodeCreate: .create
            case .node, .keySet, .znodeSet, .znodeSetWithFormer, .serviceSet: .set
            case .znodeACL, .znodeACLWithFormer: .acl
            case .keyDelete, .znodeDelete, .serviceDelete: .delete
            }
        }
    }

    enum AuthorMark {
        static let ipv4: UInt8 = 1
        static let ipv6: UInt8 = 2
        static let token: UInt8 = 4
        static let session: UInt8 = 8
        static let identities: UInt8 = 16
        static let all: UInt8 = 31
    }
}

extension ByteWriter {
    /// Leaves room for a length.
    /// - Returns: the offset to give to `endSection`.
    @inline(__always)
    mutating func beginSection() -> Int {
        integer(UInt32(0))
        return count
    }

    @inline(__always)
    mutating func endSection(from start: Int) {
        patch(UInt32(count - start), at: start - RecordFormat.lengthBytes)
    }

    mutating func nullableLength(_ byteCount: Int?) {
        varint(byteCount.map { UInt64($0) + 1 } ?? 0)
    }

    mutating func row(_ definition: some Definition, createIndex: UInt64, modifyIndex: UInt64) {
        varint(createIndex)
        varint(modifyIndex)
        let start = beginSection()
        definition.encodeRow(into: &self)
        endSection(from: start)
    }

    mutating func checks(_ checks: [CheckRecord]) {
        varint(UInt64(checks.count))
        for check in checks {
            signedVarint(check.statusSinceMilliseconds)
            row(check.definition, createIndex: check.createIndex, modifyIndex: check.modifyIndex)
        }
    }
}

extension FieldWriter {
    /// Leaves room for a length.
    /// - Returns: the bytes written up to its end.
    @inline(__always)
    @_lifetime(self: copy self)
    mutating func beginSection() -> Int {
        integer(UInt32(0))
        return byteCount
    }

    @inline(__always)
    @_lifetime(self: copy self)
    mutating func author(_ header: CommandHeader, identities: [UInt8]) {
        typealias Mark = RecordFormat.AuthorMark
        let client = header.client
        var marks: UInt8 = 0
        if let ip = client.ip { marks |= ip.isIPv4 ? Mark.ipv4 : Mark.ipv6 }
        if header.token != nil { marks |= Mark.token }
        if header.session != .none { marks |= Mark.session }
        if !identities.isEmpty { marks |= Mark.identities }
        integer(marks)
        if let ip = client.ip {
            ip.encode(into: &self)
            integer(client.port)
        }
        if let token = header.token {
            integer(token.high)
            integer(token.low)
        }
        if header.session != .none { integer(header.session.value) }
        if !identities.isEmpty { copy(identities.rawSpan) }
    }

    @inline(__always)
    @_lifetime(self: copy self)
    mutating func stat(_ stat: Stat) {
        varint(stat.czxid)
        varint(stat.mzxid &- stat.czxid)
        varint(stat.pzxid &- stat.czxid)
        signedVarint(stat.ctimeMilliseconds)
        signedVarint(stat.mtimeMilliseconds &- stat.ctimeMilliseconds)
        signedVarint(Int64(stat.version))
        signedVarint(Int64(stat.cversion))
        signedVarint(Int64(stat.aversion))
        signedVarint(stat.ephemeralOwner)
        signedVarint(Int64(stat.dataLength))
        signedVarint(Int64(stat.childCount))
    }
}

extension SpanReader {
    @_lifetime(copy self)
    @_lifetime(self: copy self)
    mutating func section() throws(BytesError) -> RawSpan {
        let byteCount: UInt32 = try integer()
        return try bytes(Int(byteCount))
    }

    @_lifetime(self: copy self)
    mutating func nullable() throws(BytesError) -> [UInt8]? {
        let lengthPlusOne = try varint()
        if lengthPlusOne == 0 { return nil }
        let span = try bytes(Int(clamping: lengthPlusOne - 1))
        return span.copiedBytes()
    }

    @_lifetime(self: copy self)
    mutating func text() throws(BytesError) -> ByteString {
        ByteString(copying: try varBytes())
    }

    @_lifetime(self: copy self)
    mutating func author() throws(BytesError) -> ChangeAuthor {
        typealias Mark = RecordFormat.AuthorMark
        let marks: UInt8 = try integer()
        guard marks & ~Mark.all == 0 else { throw .badTag(offset: 0, tag: UInt64(marks)) }
        var author = ChangeAuthor()
        if marks & Mark.ipv4 != 0 { author.client = try .ipv4(integer(), port: integer()) }
        if marks & Mark.ipv6 != 0 {
            author.client = try .ipv6(high: integer(), low: integer(), port: integer())
        }
        if marks & Mark.token != 0 { author.token = try UUIDValue(high: integer(), low: integer()) }
        if marks & Mark.session != 0 { author.session = SessionID(try integer()) }
        if marks & Mark.identities != 0 {
            author.identities = try IdentityList(from: &self).identities
        }
        return author
    }

    @_lifetime(self: copy self)
    mutating func stat() throws(BytesError) -> Stat {
        let czxid = try varint()
        let mzxid = czxid &+ (try varint())
        let pzxid = czxid &+ (try varint())
        let ctime = try signedVarint()
        return try Stat(
            czxid: czxid,
            mzxid: mzxid,
            ctimeMilliseconds: ctime,
            mtimeMilliseconds: ctime &+ signedVarint(),
            version: Int32(truncatingIfNeeded: signedVarint()),
            cversion: Int32(truncatingIfNeeded: signedVarint()),
            aversion: Int32(truncatingIfNeeded: signedVarint()),
            ephemeralOwner: signedVarint(),
            dataLength: Int32(truncatingIfNeeded: signedVarint()),
            childCount: Int32(truncatingIfNeeded: signedVarint()),
            pzxid: pzxid
        )
    }

    @_lifetime(self: copy self)
    mutating func previous() throws(BytesError) -> PreviousValue? {
        if isAtEnd { return nil }
        let flags = try varint()
        return PreviousValue(value: try nullable(), flags: flags)
    }

    @_lifetime(self: copy self)
    mutating func row<Row: Definition>(
        of _: Row.Type
    ) throws(BytesError) -> (definition: Row, createIndex: UInt64, modifyIndex: UInt64) {
        let createIndex = try varint()
        let modifyIndex = try varint()
        var reader = SpanReader(try section())
        return (try Row(rowFrom: &reader), createIndex, modifyIndex)
    }

    @_lifetime(self: copy self)
    mutating func checks() throws(BytesError) -> [CheckRecord] {
        var checks: [CheckRecord] = []
        for _ in 0..<(try varint()) {
            let since = try signedVarint()
            let check = try row(of: CheckDefinition.self)
            checks.append(
                CheckRecord(
                    definition: check.definition,
                    statusSinceMilliseconds: since,
                    createIndex: check.createIndex,
                    modifyIndex: check.modifyIndex
                )
            )
        }
        return checks
    }
}
