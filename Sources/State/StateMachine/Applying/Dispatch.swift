internal import Bytes
internal import ConsulACL
internal import LogCommands

extension ApplyTransaction {
    /// Decodes the header, and applies the body if its permit holds.
    mutating func dispatch(_ payload: RawSpan) throws(StateError) -> Outcome {
        var reader = SpanReader(payload)
        let kind: CommandKind
        do throws(CommandError) {
            kind = try entry.header.read(from: &reader)
        } catch {
            throw .undecodable(index: entry.index, error)
        }
        // The server that accepted the write was behind, and did not know that the cluster denies
        // by default.
        if entry.header.skipsACLs, summary.protection.acls == .deny {
            return .consul(.failed(.token(.revoked)))
        }
        guard let permit = entry.header.permit else { return try applyBody(kind, &reader) }
        switch try decide(permit) {
        case .denied(let error): return .consul(.failed(.token(error)))
        case .allowed(let rights) where kind == .changeService:
            beginWork()
            return try applyRare(kind, &reader, with: rights)
        case .allowed(let rights):
            let outcome = try applyBody(kind, &reader)
            guard case .consul(.transaction(var transaction)) = outcome else { return outcome }
            transaction.hideResults(unreadableWith: rights)
            return .consul(.transaction(transaction))
        }
    }

    @_lifetime(reader: copy reader)
    private mutating func applyBody(
        _ kind: CommandKind,
        _ reader: inout SpanReader
    ) throws(StateError) -> Outcome {
        if let verb = KeyVerb(kind) {
            return .consul(try keyWrite(verb, try decodedKey(&reader)))
        }
        // In the payload, the client's identities follow the operation.
        switch kind {
        case .setData:
            return .znode(try setData(try decodedSetData(&reader), reader.rest()))
        case .createZnode:
            return .znode(try create(try decodedCreate(&reader), reader.rest()))
        case .deleteZnode:
            return .znode(try delete(try decodedVersionedPath(&reader), reader.rest()))
        case .setACL:
            return .znode(try setACL(try decodedSetACL(&reader), reader.rest()))
        case .checkVersion:
            return .znode(try check(try decodedVersionedPath(&reader), reader.rest()))
        default:
            beginWork()
            return kind == .multi ? .znode(try multi(&reader)) : try applyRare(kind, &reader)
        }
    }

    func undecodable(_ error: BytesError) -> StateError {
        .undecodable(index: entry.index, .malformed(error))
    }

    /// Applies the less frequent commands, which are decoded as a whole.
    /// - Parameter rights: the token's, for a rule that finds out itself which rights it needs.
    @_lifetime(reader: copy reader)
    private mutating func applyRare(
        _ kind: CommandKind,
        _ reader: inout SpanReader,
        with rights: Rights? = nil
    ) throws(StateError) -> Outcome {
        let command: Command
        do throws(CommandError) {
            command = try Command(kind, entry.header.level, fillingRest: &reader)
        } catch {
            throw .undecodable(index: entry.index, error)
        }
        switch command {
        case .createSession(let command): return .znode(try createSession(command))
        case .attachSession(let command): return .znode(try attachSession(command))
        case .closeSession(let command): return .znode(try closeSession(command))
        case .deleteContainer(let path): return .znode(try deleteContainer(path))
        case .expireZnode(let path): return .znode(try expireZnode(path))
        case .deleteZnodeTree(let operation, let identities):
            return .znode(try deleteTree(operation, identities.encoded.rawSpan))
        case .transaction(let command): return .consul(try apply(command))
        case .createConsulSession(let command): return .consul(try apply(command))
        case .destroyConsulSession(let command): return .consul(try apply(command))
        case .register(let command): return .consul(try apply(command))
        case .deregister(let command): return .consul(try apply(command))
        case .updateCheck(let command): return .consul(try apply(command))
        case .changeService(let command): return .consul(try apply(command, with: rights))
        case .reapTombstones(let command): return .consul(try apply(command))
        case .initializeTokens(let command): return .consul(try apply(command))
        case .bootstrapTokens(let command): return .consul(try apply(command))
        case .setToken(let command): return .consul(try apply(command))
        case .deleteToken(let command): return .consul(try apply(command))
        case .acl(let command): return .consul(try apply(command))
        case .object(let command): return .consul(try apply(command))
        case .admitMember(let command): return .member(try apply(command))
        case .dismissMember(let command): return .member(try apply(command))
        case .raiseLevel(let command): return try apply(command)
        case .recordCluster(let command): return try apply(command)
        case .restore(let command): return .restore(try apply(command))
        case .changeEnsemble(let command): return try apply(command)
        case .changeProtection(let command): return try apply(command)
        case .createZnode, .deleteZnode, .setData, .setACL, .checkVersion, .multi, .key:
            preconditionFailure("\(kind) is dispatched before")
        }
    }
}

// MARK: - Bodies decoded in place

extension ApplyTransaction {
    @_lifetime(copy reader)
    @_lifetime(reader: copy reader)
    func decodedCreate(_ reader: inout SpanReader) throws(StateError) -> CreateView {
        do throws(BytesError) {
            return try CreateView(&reader)
        } catch {
            throw undecodable(error)
        }
    }

    @_lifetime(copy reader)
    @_lifetime(reader: copy reader)
    func decodedVersionedPath(_ reader: inout SpanReader) throws(StateError) -> VersionedPathView {
        do throws(BytesError) {
            return try VersionedPathView(&reader)
        } catch {
            throw undecodable(error)
        }
    }

    @_lifetime(copy reader)
    @_lifetime(reader: copy reader)
    func decodedSetData(_ reader: inout SpanReader) throws(StateError) -> SetDataView {
        do throws(BytesError) {
            return try SetDataView(&reader)
        } catch {
            throw undecodable(error)
        }
    }

    @_lifetime(copy reader)
    @_lifetime(reader: copy reader)
    func decodedSetACL(_ reader: inout SpanReader) throws(StateError) -> SetACLView {
        do throws(BytesError) {
            return try SetACLView(&reader)
        } catch {
            throw undecodable(error)
        }
    }

    @_lifetime(copy reader)
    @_lifetime(reader: copy reader)
    private func decodedKey(_ reader: inout SpanReader) throws(StateError) -> KeyView {
        do throws(BytesError) {
            return try KeyView(&reader)
        } catch {
            throw undecodable(error)
        }
    }
}
