public import Bytes

/// Adds a member and assigns its node number, which is never reused.
///
///     | least varint | name | address | directoryID, each length varint and bytes |
public struct AdmitMember: Equatable, Sendable {
    public static let kind = CommandKind.admitMember
    /// The lowest number to assign; initial voters did not get theirs from this command.
    public var least: UInt64
    public var name: ByteString
    /// HOST:PORT of the member's peer port.
    public var address: ByteString
    /// The random ID of the member's data directory, 16 bytes.
    public var directoryID: ByteString

    public init(least: UInt64, name: ByteString, address: ByteString, directoryID: ByteString) {
        self.least = least
        self.name = name
        self.address = address
        self.directoryID = directoryID
    }

    public func encode(_ header: CommandHeader) -> [UInt8] {
        var writer = ByteWriter(reserving: 128)
        header.encode(Self.kind, into: &writer)
        writer.varint(least)
        writer.byteString(name)
        writer.byteString(address)
        writer.byteString(directoryID)
        return writer.bytes
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        least = try reader.varint()
        name = try reader.byteString()
        address = try reader.byteString()
        directoryID = try reader.byteString()
    }
}

/// Deletes the name and address of a removed member. `| node varint |`
public struct RemoveMember: Equatable, Sendable {
    public static let kind = CommandKind.dismissMember
    public var node: UInt64

    public init(node: UInt64) {
        self.node = node
    }

    public func encode(_ header: CommandHeader) -> [UInt8] {
        var writer = ByteWriter(reserving: 64)
        header.encode(Self.kind, into: &writer)
        writer.varint(node)
        return writer.bytes
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        node = try reader.varint()
    }
}

/// Raises the cluster's level by one. `| level UInt8 |`
public struct RaiseLevel: Equatable, Sendable {
    public static let kind = CommandKind.raiseLevel
    /// The new level. Nothing happens unless it is the state's next.
    public var level: ClusterLevel

    public init(to level: ClusterLevel) {
        self.level = level
    }

    public func encode(_ header: CommandHeader) -> [UInt8] {
        var writer = ByteWriter(reserving: 64)
        header.encode(Self.kind, into: &writer)
        writer.integer(level.number)
        return writer.bytes
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        level = ClusterLevel(try reader.integer())
    }
}

/// The outcome of a member command.
public enum MemberOutcome: Equatable, Sendable {
    /// The node's number; a repeated request gets the same one.
    case admitted(UInt64)
    /// A member of this name has another data directory.
    case nameTaken(by: UInt64)
    case removed
}
