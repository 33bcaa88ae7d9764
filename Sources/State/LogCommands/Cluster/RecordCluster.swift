public import Bytes

/// Gives the cluster its random ID, and each member a record. It is the first entry of a new
/// cluster; the leader of an older one proposes it at level 3. Nothing happens if there is an ID.
///
///     | level UInt8 | ID | count varint, (node varint, name, address, directory ID) * count |
///
/// All others are a length varint and bytes.
public struct RecordCluster: Equatable, Sendable {
    public struct Member: Equatable, Sendable {
        public var node: UInt64
        public var name: ByteString
        /// HOST:PORT of the member's peer port.
        public var address: ByteString
        public var directoryID: ByteString

        public init(node: UInt64, name: ByteString, address: ByteString, directoryID: ByteString) {
            self.node = node
            self.name = name
            self.address = address
            self.directoryID = directoryID
        }
    }

    public static let kind = CommandKind.recordCluster
    /// The state is raised to this level if it is lower.
    public var level: ClusterLevel
    /// The cluster's random ID, 16 bytes.
    public var id: ByteString
    public var members: [Member]

    public init(level: ClusterLevel, id: ByteString, members: [Member]) {
        self.level = level
        self.id = id
        self.members = members
    }

    public func encode(_ header: CommandHeader) -> [UInt8] {
        var writer = ByteWriter(reserving: 256)
        header.encode(Self.kind, into: &writer)
        writer.integer(level.number)
        writer.byteString(id)
        writer.varint(UInt64(members.count))
        for member in members {
            writer.varint(member.node)
            writer.byteString(member.name)
            writer.byteString(member.address)
            writer.byteString(member.directoryID)
        }
        return writer.bytes
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        level = ClusterLevel(try reader.integer())
        id = try reader.byteString()
        members = []
        for _ in 0..<(try reader.varint()) {
            let node = try reader.varint()
            let name = try reader.byteString()
            let address = try reader.byteString()
            let directoryID = try reader.byteString()
            members.append(
                Member(node: node, name: name, address: address, directoryID: directoryID)
            )
        }
    }
}
