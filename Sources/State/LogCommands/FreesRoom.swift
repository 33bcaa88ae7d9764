internal import Bytes

extension Command {
    /// Whether applying the payload can only shrink the state. Such commands are accepted while the
    /// disk is nearly full.
    public static func freesRoom(_ payload: [UInt8]) -> Bool {
        guard let kind = CommandKind(of: payload.rawSpan) else { return false }
        switch kind {
        case .closeSession, .deleteZnode, .deleteContainer, .deleteKey, .deleteKeyTree,
            .deleteKeyIfUnchanged, .destroyConsulSession, .deregister, .reapTombstones,
            .deleteToken, .deleteACLObject, .deleteObject:
            return true
        case .abandonRestore: return true
        case .beginRestore, .stageRestore, .finishRestore: return false
        case .expireZnode, .deleteZnodeTree: return true
        case .multi, .transaction, .changeService: return onlyDeletes(payload)
        case .createSession, .attachSession, .createZnode, .setData, .setACL, .checkVersion,
            .setKey, .setKeyIfUnchanged, .lockKey, .unlockKey, .createConsulSession, .register,
            .updateCheck, .admitMember, .dismissMember, .initializeTokens, .bootstrapTokens,
            .setToken, .raiseLevel, .recordCluster, .changeEnsemble, .writeToken, .setPolicy,
            .setRole, .setAuthMethod, .setBindingRule, .setObject, .changeProtection:
            return false
        }
    }

    private static func onlyDeletes(_ payload: [UInt8]) -> Bool {
        guard let command = try? decode(payload.rawSpan).command else { return false }
        switch command {
        case .multi(let operations, _): return operations.allSatisfy(\.onlyDeletes)
        case .transaction(let command): return command.operations.allSatisfy(\.onlyDeletes)
        case .changeService(let command): return command.action.onlyDeletes
        default: return false
        }
    }
}

extension ChangeService.Action {
    /// The row that remembers a deregistration takes the place of several larger ones.
    fileprivate var onlyDeletes: Bool {
        switch self {
        case .deregister, .removeCheck: true
        case .register, .setCheck, .updateCheck, .rescue: false
        }
    }
}

extension MultiOperation {
    fileprivate var onlyDeletes: Bool {
        switch self {
        case .delete, .deleteTree, .check, .checkMissing, .reversal(.retract): true
        case .create, .setData, .reversal: false
        }
    }
}

extension TransactionOperation {
    fileprivate var onlyDeletes: Bool {
        switch self {
        case .key(let operation):
            switch operation.verb {
            case .set, .setIfUnchanged, .setIfMissing, .lock, .unlock: false
            case .get, .getOrEmpty, .getTree, .checkIndex, .checkSession, .checkNotExists,
                .delete, .deleteTree, .deleteIfUnchanged:
                true
            }
        case .node(let verb, _, _), .service(let verb, _, _, _), .check(let verb, _, _):
            verb != .set && verb != .setIfUnchanged
        }
    }
}
