import ZooKeeperProtocol

/// The kinds of request that wait for the log: writes, and sync.
enum LoggedRequest {
    case create
    case delete
    case setData
    case setACL
    case multi
    case checkNotExists
    case removeRecursive
    case sync
    case reconfig
    case closeSession

    /// Nil for a request that the event loop responds to by itself.
    init?(_ opcode: Opcode) {
        switch opcode {
        case .create, .create2, .createContainer, .createTTL, .createIfNotExists: self = .create
        case .delete: self = .delete
        case .setData: self = .setData
        case .setACL: self = .setACL
        case .multi: self = .multi
        case .checkNotExists: self = .checkNotExists
        case .removeRecursive: self = .removeRecursive
        case .sync: self = .sync
        case .reconfig: self = .reconfig
        case .closeSession: self = .closeSession
        case .exists, .getData, .getACL, .getChildren, .getChildren2, .filteredList, .multiRead,
            .getEphemerals, .getAllChildrenNumber, .addWatch, .checkWatches, .removeWatches,
            .setWatches, .setWatches2, .ping, .auth, .sasl, .whoAmI, .check, .deleteContainer,
            .createSession:
            return nil
        }
    }
}
