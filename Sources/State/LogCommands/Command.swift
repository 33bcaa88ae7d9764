public import Bytes

/// Any command, decoded. For the log inspector, tests, and less frequent commands.
public enum Command: Equatable, Sendable {
    case createSession(CreateSession)
    case attachSession(AttachSession)
    case closeSession(CloseSession)
    case createZnode(CreateOperation, IdentityList)
    case deleteZnode(DeleteOperation, IdentityList)
    case setData(SetDataOperation, IdentityList)
    case setACL(SetACLOperation, IdentityList)
    case checkVersion(CheckOperation, IdentityList)
    case multi([MultiOperation], IdentityList)
    /// Sent by the leader for an empty container that had children.
    case deleteContainer(path: ByteString)
    /// Sent by the leader for a znode whose TTL has passed. From level 4 on.
    case expireZnode(path: ByteString)
    case deleteZnodeTree(DeleteTreeOperation, IdentityList)

    case key(KeyOperation)
    case transaction(Transaction)
    case createConsulSession(CreateConsulSession)
    case destroyConsulSession(DestroyConsulSession)
    case register(Register)
    case deregister(Deregister)
    case updateCheck(UpdateCheck)
    indirect case changeService(ChangeService)
    case reapTombstones(ReapTombstones)
    case initializeTokens(InitializeTokens)
    case bootstrapTokens(BootstrapTokens)
    case setToken(SetToken)
    case deleteToken(DeleteToken)
    case acl(ACLCommand)
    case object(ObjectCommand)

    case admitMember(AdmitMember)
    case dismissMember(RemoveMember)
    case raiseLevel(RaiseLevel)
    case recordCluster(RecordCluster)
    case restore(RestoreCommand)
    case changeEnsemble(EnsembleCommand)
    case changeProtection(ProtectionCommand)

    /// Decodes a whole payload; throws if bytes are left over.
    public static func decode(
        _ payload: RawSpan
    ) throws(CommandError) -> (header: CommandHeader, command: Command) {
        var reader = SpanReader(payload)
        let (header, kind) = try CommandHeader.decode(&reader)
        return (header, try Command(kind, header.level, fillingRest: &reader))
    }

    /// Whether this version can decode the payload.
    public static func isCommand(_ payload: [UInt8]) -> Bool {
        do throws(CommandError) { _ = try decode(payload.rawSpan) } catch { return false }
        return true
    }

    /// Decodes the body after the header; throws if bytes are left over.
    /// - Parameter level: the header's.
    @_lifetime(reader: copy reader)
    public init(
        _ kind: CommandKind,
        _ level: ClusterLevel,
        fillingRest reader: inout SpanReader
    ) throws(CommandError) {
        do throws(BytesError) {
            self = try Command(kind, level, from: &reader)
        } catch {
            throw .malformed(error)
        }
        guard reader.isAtEnd else {
            throw .trailingBytes(offset: reader.offset, count: reader.remaining)
        }
    }

    public var kind: CommandKind {
        switch self {
        case .createSession: .createSession
        case .attachSession: .attachSession
        case .closeSession: .closeSession
        case .createZnode: .createZnode
        case .deleteZnode: .deleteZnode
        case .setData: .setData
        case .setACL: .setACL
        case .checkVersion: .checkVersion
        case .multi: .multi
        case .deleteContainer: .deleteContainer
        case .expireZnode: .expireZnode
        case .deleteZnodeTree: .deleteZnodeTree
        case .key(let operation): operation.verb.kind
        case .transaction: .transaction
        case .createConsulSession: .createConsulSession
        case .destroyConsulSession: .destroyConsulSession
        case .register: .register
        case .deregister: .deregister
        case .updateCheck: .updateCheck
        case .changeService: .changeService
        case .reapTombstones: .reapTombstones
        case .initializeTokens: .initializeTokens
        case .bootstrapTokens: .bootstrapTokens
        case .setToken: .setToken
        case .deleteToken: .deleteToken
        case .acl(let command): command.kind
        case .object(let command): command.kind
        case .admitMember: .admitMember
        case .dismissMember: .dismissMember
        case .raiseLevel: .raiseLevel
        case .recordCluster: .recordCluster
        case .restore(let command): command.kind
        case .changeEnsemble: .changeEnsemble
        case .changeProtection: .changeProtection
        }
    }

    /// The payload of an entry. For frequent commands, `ZnodeEncoder` and `KeyEncoder` are faster.
    public func encode(_ header: CommandHeader) -> [UInt8] {
        switch self {
        case .createSession(let command): command.encode(header)
        case .attachSession(let command): command.encode(header)
        case .closeSession(let command): command.encode(header)
        case .createZnode(let operation, let identities):
            encode(header, identities) { operation.encode(into: &$0) }
        case .deleteZnode(let operation, let identities):
            encode(header, identities) { operation.encode(into: &$0) }
        case .setData(let operation, let identities):
            encode(header, identities) { operation.encode(into: &$0) }
        case .setACL(let operation, let identities):
            encode(header, identities) { operation.encode(into: &$0) }
        case .checkVersion(let operation, let identities):
            encode(header, identities) { operation.encode(into: &$0) }
        case .multi(let operations, let identities):
            encode(header, identities) { writer in
                writer.varint(UInt64(operations.count))
                for operation in operations { operation.encode(into: &writer) }
            }
        case .deleteZnodeTree(let operation, let identities):
            encode(header, identities) { operation.encode(into: &$0) }
        case .deleteContainer(let path), .expireZnode(let path):
            encode(header, nil) { $0.byteString(path) }
        case .key(let operation): operation.encode(header)
        case .transaction(let command): command.encode(header)
        case .createConsulSession(let command): command.encode(header)
        case .destroyConsulSession(let command): command.encode(header)
        case .register(let command): command.encode(header)
        case .deregister(let command): command.encode(header)
        case .updateCheck(let command): command.encode(header)
        case .changeService(let command): command.encode(header)
        case .reapTombstones(let command): command.encode(header)
        case .initializeTokens(let command): command.encode(header)
        case .bootstrapTokens(let command): command.encode(header)
        case .setToken(let command): command.encode(header)
        case .deleteToken(let command): command.encode(header)
        case .acl(let command): command.encode(header)
        case .object(let command): command.encode(header)
        case .admitMember(let command): command.encode(header)
        case .dismissMember(let command): command.encode(header)
        case .raiseLevel(let command): command.encode(header)
        case .recordCluster(let command): command.encode(header)
        case .restore(let command): command.encode(header)
        case .changeEnsemble(let command): command.encode(header)
        case .changeProtection(let command): command.encode(header)
        }
    }

    private func encode(
        _ header: CommandHeader,
        _ identities: IdentityList?,
        body: (inout ByteWriter) -> Void
    ) -> [UInt8] {
        var writer = ByteWriter(reserving: 256)
        header.encode(kind, into: &writer)
        body(&writer)
        if let identities { writer.append(identities.encoded) }
        return writer.bytes
    }

    @_lifetime(reader: copy reader)
    private init(
        _ kind: CommandKind,
        _ level: ClusterLevel,
        from reader: inout SpanReader
    ) throws(BytesError) {
        if let verb = KeyVerb(kind) {
            self = .key(try KeyOperation(verb, from: &reader))
            return
        }
        if let command = try Self.znodeOrSession(kind, &reader) {
            self = command
        } else {
            self = try Self.consul(kind, level, &reader)
        }
    }

    @_lifetime(reader: copy reader)
    private static func znodeOrSession(
        _ kind: CommandKind,
        _ reader: inout SpanReader
    ) throws(BytesError) -> Command? {
        switch kind {
        case .createSession: .createSession(try CreateSession(from: &reader))
        case .attachSession: .attachSession(try AttachSession(from: &reader))
        case .closeSession: .closeSession(try CloseSession(from: &reader))
        case .createZnode:
            .createZnode(try CreateOperation(from: &reader), try IdentityList(from: &reader))
        case .deleteZnode:
            .deleteZnode(try DeleteOperation(from: &reader), try IdentityList(from: &reader))
        case .setData:
            .setData(try SetDataOperation(from: &reader), try IdentityList(from: &reader))
        case .setACL:
            .setACL(try SetACLOperation(from: &reader), try IdentityList(from: &reader))
        case .checkVersion:
            .checkVersion(try CheckOperation(from: &reader), try IdentityList(from: &reader))
        case .multi: .multi(try multi(&reader), try IdentityList(from: &reader))
        case .deleteContainer: .deleteContainer(path: try reader.byteString())
        case .expireZnode: .expireZnode(path: try reader.byteString())
        case .deleteZnodeTree:
            .deleteZnodeTree(
                try DeleteTreeOperation(from: &reader),
                try IdentityList(from: &reader)
            )
        default: nil
        }
    }

    @_lifetime(reader: copy reader)
    private static func consul(
        _ kind: CommandKind,
        _ level: ClusterLevel,
        _ reader: inout SpanReader
    ) throws(BytesError) -> Command {
        switch kind {
        case .transaction: .transaction(try Transaction(from: &reader, level))
        case .createConsulSession:
            .createConsulSession(try CreateConsulSession(from: &reader, level))
        case .destroyConsulSession: .destroyConsulSession(try DestroyConsulSession(from: &reader))
        case .register: .register(try Register(from: &reader, level))
        case .deregister: .deregister(try Deregister(from: &reader))
        case .updateCheck: .updateCheck(try UpdateCheck(from: &reader))
        case .changeService: .changeService(try ChangeService(from: &reader))
        case .reapTombstones: .reapTombstones(try ReapTombstones(from: &reader))
        case .initializeTokens: .initializeTokens(try InitializeTokens(from: &reader))
        case .bootstrapTokens: .bootstrapTokens(try BootstrapTokens(from: &reader, level))
        case .setToken: .setToken(try SetToken(from: &reader, level))
        case .deleteToken: .deleteToken(try DeleteToken(from: &reader))
        case .writeToken, .setPolicy, .setRole, .setAuthMethod, .setBindingRule, .deleteACLObject:
            .acl(try ACLCommand(kind, from: &reader))
        case .setObject, .deleteObject: .object(try ObjectCommand(kind, from: &reader))
        case .admitMember: .admitMember(try AdmitMember(from: &reader))
        case .dismissMember: .dismissMember(try RemoveMember(from: &reader))
        case .raiseLevel: .raiseLevel(try RaiseLevel(from: &reader))
        case .recordCluster: .recordCluster(try RecordCluster(from: &reader))
        case .beginRestore, .stageRestore, .finishRestore, .abandonRestore:
            .restore(try RestoreCommand(kind, from: &reader))
        case .changeEnsemble: .changeEnsemble(try EnsembleCommand(from: &reader))
        case .changeProtection: .changeProtection(try ProtectionCommand(from: &reader))
        default: throw .badTag(offset: 1, tag: UInt64(kind.rawValue))
        }
    }

    @_lifetime(reader: copy reader)
    private static func multi(
        _ reader: inout SpanReader
    ) throws(BytesError) -> [MultiOperation] {
        let count = try reader.elementCount()
        var operations: [MultiOperation] = []
        for _ in 0..<count { operations.append(try MultiOperation(from: &reader)) }
        return operations
    }
}
