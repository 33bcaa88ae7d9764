import Bytes

/// Byte 1 of a payload. Numbers are never reused.
public enum CommandKind: UInt8, CaseIterable, Sendable {
    case createSession = 1
    case attachSession = 2
    case closeSession = 3
    case createZnode = 4
    case deleteZnode = 5
    case setData = 6
    case setACL = 7
    case checkVersion = 8
    case multi = 9
    case deleteContainer = 10
    case expireZnode = 11
    case deleteZnodeTree = 12

    case setKey = 32
    case setKeyIfUnchanged = 33
    case lockKey = 34
    case unlockKey = 35
    case deleteKey = 36
    case deleteKeyTree = 37
    case deleteKeyIfUnchanged = 38
    case transaction = 39
    case createConsulSession = 40
    case destroyConsulSession = 41
    case register = 42
    case deregister = 43
    case updateCheck = 44
    case reapTombstones = 45
    case changeService = 46
    case initializeTokens = 48
    case bootstrapTokens = 49
    case setToken = 50
    case deleteToken = 51
    case writeToken = 52
    case setPolicy = 53
    case setRole = 54
    case setAuthMethod = 55
    case setBindingRule = 56
    case deleteACLObject = 57

    case admitMember = 64
    case dismissMember = 65
    case raiseLevel = 66
    case recordCluster = 67
    case changeEnsemble = 68
    case changeProtection = 69

    case setObject = 70
    case deleteObject = 71

    case beginRestore = 80
    case stageRestore = 81
    case finishRestore = 82
    case abandonRestore = 83

    /// The kind of an encoded command; nil if the payload is no command.
    public init?(of payload: RawSpan) {
        guard payload.byteCount > 1 else { return nil }
        self.init(rawValue: payload[byte: 1])
    }

    /// Whether the command's own size limits the work of applying it, whatever the state holds.
    /// Removing a value counts towards the command that wrote it, since it happens once.
    public var isBounded: Bool {
        switch self {
        case .expireZnode: true
        // These commands walk subtrees; level 4 begins by counting all quotas.
        case .deleteZnodeTree, .raiseLevel: false
        case .createSession, .attachSession, .createZnode, .deleteZnode, .setData, .setACL,
            .checkVersion, .multi, .deleteContainer, .setKey, .setKeyIfUnchanged, .lockKey,
            .unlockKey, .deleteKey, .deleteKeyIfUnchanged, .createConsulSession, .initializeTokens,
            .bootstrapTokens, .setToken, .deleteToken, .deleteObject:
            true
        // These commands decode stored objects of any size, also when they fail.
        case .setPolicy, .setAuthMethod, .setBindingRule: false
        case .beginRestore, .stageRestore, .finishRestore, .abandonRestore: false
        // Work grows with a session's ephemerals or locks, a tree, a node's services, old
        // tombstones.
        case .closeSession, .deleteKeyTree, .transaction, .destroyConsulSession, .register,
            .deregister, .updateCheck, .reapTombstones, .admitMember, .dismissMember,
            .recordCluster, .changeEnsemble, .writeToken, .setRole, .deleteACLObject, .setObject,
            .changeProtection, .changeService:
            false
        }
    }

    /// Whether clients see the entry's time: a znode's ctime and mtime, a token's CreateTime and
    /// expiry.
    public var showsTime: Bool {
        switch self {
        // Both commands can set the mtime of /zookeeper/config.
        case .changeEnsemble, .dismissMember: true
        // The entry's time is compared with the znode's mtime.
        case .expireZnode: true
        case .deleteZnodeTree: false
        case .createZnode, .setData, .multi, .initializeTokens, .bootstrapTokens, .setToken,
            .writeToken, .deleteACLObject:
            true
        case .beginRestore, .stageRestore, .finishRestore, .abandonRestore: false
        case .createSession, .attachSession, .closeSession, .deleteZnode, .setACL, .checkVersion,
            .deleteContainer, .setKey, .setKeyIfUnchanged, .lockKey, .unlockKey, .deleteKey,
            .deleteKeyTree, .deleteKeyIfUnchanged, .transaction, .createConsulSession,
            .destroyConsulSession, .register, .deregister, .updateCheck, .reapTombstones,
            .deleteToken, .admitMember, .raiseLevel, .recordCluster, .setPolicy, .setRole,
            .setAuthMethod, .setBindingRule, .setObject, .deleteObject, .changeProtection,
            .changeService:
            false
        }
    }

    /// The case's name, as tools print it.
    public var name: String { "\(self)" }
}
