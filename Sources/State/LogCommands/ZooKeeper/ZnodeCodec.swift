public import Bytes

/// A create's body, decoded in place: the spans are slices of the payload.
///
/// ```
/// create    path, data nullable, acl bytes (ACLCodec, with a length before it),
///           flags zig-zag varint, request UInt8 (0 plain, 1 container, 2 TTL + ms zig-zag varint,
///           3 revival + owner, version, sequence: zig-zag; `CreateOptions` in its upper four bits)
/// delete    path, version
/// setData   path, data nullable, version
/// setACL    path, acl bytes, version
/// check     path, version
/// tree      path, most znodes varint
/// version   zig-zag varint. In delete and setData `WriteConditions` may precede it: 2^31 as
///           zig-zag varint; marks UInt8: 1 enforces quota, 2 modify index; [2] varint
/// entry     one of these, then the IdentityList
/// multi     count varint, for each: tag UInt8 (`MultiTag`) and the operation; then the
///           IdentityList
/// ```
/// Options, conditions, and the tags 5 and 6 are written from level 4 on, revivals from level 7,
/// and `ReversalOperation` from level 8.
///
/// Paths are byte strings: a varint length and the bytes. Nullable data has length + 1, 0 is null.
public struct CreateView: ~Escapable {
    public let path: RawSpan
    public let data: RawSpan?
    /// The access list, encoded by `ACLCodec`. It is nearly always `ACLCodec.open`, so compare
    /// before decoding.
    public let acl: RawSpan
    public let flags: Int32
    public let request: CreateRequest
    public let options: CreateOptions

    @_lifetime(copy reader)
    @_lifetime(reader: copy reader)
    public init(_ reader: inout SpanReader) throws(BytesError) {
        path = try reader.varBytes()
        data = try reader.nullableBytes()
        acl = try reader.varBytes()
        flags = try reader.signedVarint32()
        let mode = try CreateRequest.decode(&reader)
        request = mode.request
        options = mode.options
    }
}

/// The body of a delete or a check, decoded in place.
public struct VersionedPathView: ~Escapable {
    public let path: RawSpan
    public let version: Int32
    public let conditions: WriteConditions

    @_lifetime(copy reader)
    @_lifetime(reader: copy reader)
    public init(_ reader: inout SpanReader) throws(BytesError) {
        path = try reader.varBytes()
        let expected = try WriteConditions.decode(&reader)
        version = expected.version
        conditions = expected.conditions
    }
}

/// A setData's body, decoded in place.
public struct SetDataView: ~Escapable {
    public let path: RawSpan
    public let data: RawSpan?
    public let version: Int32
    public let conditions: WriteConditions

    @_lifetime(copy reader)
    @_lifetime(reader: copy reader)
    public init(_ reader: inout SpanReader) throws(BytesError) {
        path = try reader.varBytes()
        data = try reader.nullableBytes()
        let expected = try WriteConditions.decode(&reader)
        version = expected.version
        conditions = expected.conditions
    }
}

/// A setACL's body, decoded in place.
public struct SetACLView: ~Escapable {
    public let path: RawSpan
    public let acl: RawSpan
    public let version: Int32

    @_lifetime(copy reader)
    @_lifetime(reader: copy reader)
    public init(_ reader: inout SpanReader) throws(BytesError) {
        path = try reader.varBytes()
        acl = try reader.varBytes()
        version = try reader.signedVarint32()
    }
}

/// The tags of a multi's operations.
public enum MultiTag: UInt8, Sendable {
    case create = 1
    case delete = 2
    case setData = 3
    case check = 4
    case checkMissing = 5
    case deleteTree = 6
    case reversal = 7

    @_lifetime(reader: copy reader)
    public init(_ reader: inout SpanReader) throws(BytesError) {
        let offset = reader.offset
        let number: UInt8 = try reader.integer()
        guard let tag = MultiTag(rawValue: number) else {
            throw .badTag(offset: offset, tag: UInt64(number))
        }
        self = tag
    }

    /// Skips the operation that has this tag.
    @_lifetime(reader: copy reader)
    public func skipOperation(_ reader: inout SpanReader) throws(BytesError) {
        switch self {
        case .create: _ = try CreateView(&reader)
        case .delete, .check, .checkMissing: _ = try VersionedPathView(&reader)
        case .setData: _ = try SetDataView(&reader)
        case .deleteTree: _ = try DeleteTreeOperation(from: &reader)
        case .reversal: _ = try ReversalOperation(from: &reader)
        }
    }
}

extension CreateRequest {
    private static let plainTag: UInt8 = 0
    private static let containerTag: UInt8 = 1
    private static let timeToLiveTag: UInt8 = 2
    private static let revivalTag: UInt8 = 3

    func encode(_ options: CreateOptions, into writer: inout ByteWriter) {
        switch self {
        case .plain: writer.integer(Self.plainTag | options.rawValue)
        case .container: writer.integer(Self.containerTag | options.rawValue)
        case .timeToLive(let milliseconds):
            writer.integer(Self.timeToLiveTag | options.rawValue)
            writer.signedVarint(milliseconds)
        case .revival(let revival):
            writer.integer(Self.revivalTag | options.rawValue)
            writer.signedVarint(revival.owner)
            writer.signedVarint32(revival.version)
            writer.signedVarint32(revival.sequence)
        }
    }

    @_lifetime(reader: copy reader)
    static func decode(
        _ reader: inout SpanReader
    ) throws(BytesError) -> (request: CreateRequest, options: CreateOptions) {
        let offset = reader.offset
        let tag: UInt8 = try reader.integer()
        let options = CreateOptions(rawValue: tag & CreateOptions.all.rawValue)
        switch tag ^ options.rawValue {
        case plainTag: return (.plain, options)
        case containerTag: return (.container, options)
        case timeToLiveTag: return (.timeToLive(milliseconds: try reader.signedVarint()), options)
        case revivalTag:
            let owner = try reader.signedVarint()
            let version = try reader.signedVarint32()
            let sequence = try reader.signedVarint32()
            let revival = ZnodeRevival(owner: owner, version: version, sequence: sequence)
            return (.revival(revival), options)
        default: throw .badTag(offset: offset, tag: UInt64(tag))
        }
    }
}

extension WriteConditions {
    /// The marker that precedes conditions. It is too large for a znode's version, so an older
    /// server fails to decode it instead of ignoring the conditions.
    private static let introduction: Int64 = 1 << 31
    private static let quotaMark: UInt8 = 1
    private static let indexMark: UInt8 = 2

    static var encodedBytesMax: Int { 21 }

    func encode(version: Int32, into writer: inout ByteWriter) {
        writer.fields(bytesMax: Self.encodedBytesMax) { encode(version: version, into: &$0) }
    }

    @_lifetime(output: copy output)
    func encode(version: Int32, into output: inout FieldWriter) {
        let marks = (enforcesQuota ? Self.quotaMark : 0) | (modifyIndex == nil ? 0 : Self.indexMark)
        if marks != 0 {
            output.signedVarint(Self.introduction)
            output.integer(marks)
            if let modifyIndex { output.varint(modifyIndex) }
        }
        output.signedVarint(Int64(version))
    }

    @inline(__always)
    @_lifetime(reader: copy reader)
    static func decode(
        _ reader: inout SpanReader
    ) throws(BytesError) -> (version: Int32, conditions: WriteConditions) {
        let offset = reader.offset
        let first = try reader.signedVarint()
        if let version = Int32(exactly: first) { return (version, WriteConditions()) }
        guard first == introduction else {
            throw .badTag(offset: offset, tag: UInt64(bitPattern: first))
        }
        let marks: UInt8 = try reader.integer()
        guard marks != 0, marks & ~(quotaMark | indexMark) == 0 else {
            throw .badTag(offset: reader.offset - 1, tag: UInt64(marks))
        }
        var conditions = WriteConditions(enforcesQuota: marks & quotaMark != 0)
        if marks & indexMark != 0 { conditions.modifyIndex = try reader.varint() }
        return (try reader.signedVarint32(), conditions)
    }
}

// MARK: - Whole operations

extension CreateOperation {
    public func encode(into writer: inout ByteWriter) {
        writer.byteString(path)
        writer.nullableBytes(data)
        writer.varBytes(ACLCodec.encode(acl))
        writer.signedVarint32(flags)
        request.encode(options, into: &writer)
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        let view = try CreateView(&reader)
        self.init(
            path: ByteString(copying: view.path),
            data: copied(view.data),
            acl: try ACLCodec.decodeAll(view.acl),
            flags: view.flags,
            request: view.request,
            options: view.options
        )
    }
}

extension DeleteTreeOperation {
    func encode(into writer: inout ByteWriter) {
        writer.byteString(path)
        writer.varint(countMax)
    }

    @_lifetime(reader: copy reader)
    public init(from reader: inout SpanReader) throws(BytesError) {
        self.init(path: try reader.byteString(), countMax: try reader.varint())
    }
}

extension DeleteOperation {
    func encode(into writer: inout ByteWriter) {
        writer.byteString(path)
        conditions.encode(version: version, into: &writer)
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        let view = try VersionedPathView(&reader)
        self.init(
            path: ByteString(copying: view.path),
            version: view.version,
            conditions: view.conditions
        )
    }
}

extension SetDataOperation {
    func encode(into writer: inout ByteWriter) {
        writer.byteString(path)
        writer.nullableBytes(data)
        conditions.encode(version: version, into: &writer)
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        let view = try SetDataView(&reader)
        self.init(
            path: ByteString(copying: view.path),
            data: copied(view.data),
            version: view.version,
            conditions: view.conditions
        )
    }
}

extension SetACLOperation {
    public func encode(into writer: inout ByteWriter) {
        writer.byteString(path)
        writer.varBytes(ACLCodec.encode(acl))
        writer.signedVarint32(version)
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        let view = try SetACLView(&reader)
        self.init(
            path: ByteString(copying: view.path),
            acl: try ACLCodec.decodeAll(view.acl),
            version: view.version
        )
    }
}

extension CheckOperation {
    func encode(into writer: inout ByteWriter) {
        writer.byteString(path)
        writer.signedVarint32(version)
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        self.init(path: try reader.byteString(), version: try reader.signedVarint32())
    }
}

extension MultiOperation {
    func encode(into writer: inout ByteWriter) {
        switch self {
        case .create(let operation):
            writer.integer(MultiTag.create.rawValue)
            operation.encode(into: &writer)
        case .delete(let operation):
            writer.integer(MultiTag.delete.rawValue)
            operation.encode(into: &writer)
        case .setData(let operation):
            writer.integer(MultiTag.setData.rawValue)
            operation.encode(into: &writer)
        case .check(let operation):
            writer.integer(MultiTag.check.rawValue)
            operation.encode(into: &writer)
        case .checkMissing(let operation):
            writer.integer(MultiTag.checkMissing.rawValue)
            operation.encode(into: &writer)
        case .deleteTree(let operation):
            writer.integer(MultiTag.deleteTree.rawValue)
            operation.encode(into: &writer)
        case .reversal(let operation):
            writer.integer(MultiTag.reversal.rawValue)
            operation.encode(into: &writer)
        }
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        switch try MultiTag(&reader) {
        case .create: self = .create(try CreateOperation(from: &reader))
        case .delete: self = .delete(try DeleteOperation(from: &reader))
        case .setData: self = .setData(try SetDataOperation(from: &reader))
        case .check: self = .check(try CheckOperation(from: &reader))
        case .checkMissing: self = .checkMissing(try CheckOperation(from: &reader))
        case .deleteTree: self = .deleteTree(try DeleteTreeOperation(from: &reader))
        case .reversal: self = .reversal(try ReversalOperation(from: &reader))
        }
    }
}

private func copied(_ data: RawSpan?) -> [UInt8]? {
    guard let data else { return nil }
    return data.copiedBytes()
}
