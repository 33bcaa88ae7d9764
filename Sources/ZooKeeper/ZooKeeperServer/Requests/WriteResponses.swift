import Bytes
import LogCommands
import MetricTypes
import Replica
import ZooKeeperProtocol

/// What the connection does after it was given a response to write.
enum ResponseAction {
    /// The response is written.
    case none
    case attachSession(timeoutMilliseconds: Int32)
    case refuseSession
    case closeWhenSent(CloseReason?)
    /// The response is written, but cannot say why an ephemeral znode is refused after a restore.
    case logRestoreDelay
    /// The outcome does not fit the request.
    case drop
}

extension ReplyBuffer {
    mutating func respond(
        to request: RequestPipeline.Request,
        _ outcome: Outcome,
        zxid: Int64
    ) -> ResponseAction {
        guard case .znode(let outcome) = outcome else { return .drop }
        let header = ReplyHeader(xid: request.xid, zxid: zxid)
        switch outcome {
        case .failed(let error):
            if request.opcode == .createSession { return .refuseSession }
            plain(ReplyHeader(xid: request.xid, zxid: zxid, error: ErrorCode(error).rawValue))
            if error == .connectionLoss { return .logRestoreDelay }
        case .created(let path, _) where request.opcode.returnsPathOnly, .existed(let path):
            self.path(header, path.bytes.rawSpan)
        case .created(let path, let stat): pathAndStat(header, path.bytes.rawSpan, stat)
        case .deleted, .checked: plain(header)
        case .stat(let stat): self.stat(header, stat, for: request)
        case .multi(let results) where request.opcode == .checkNotExists:
            plain(ReplyHeader(xid: request.xid, zxid: zxid, error: results.first?.error?.code ?? 0))
        case .multi(let results): return respond(to: request, results, header)
        case .sessionCreated(let timeout), .sessionAttached(let timeout):
            return .attachSession(timeoutMilliseconds: timeout)
        case .sessionRefused: return .refuseSession
        case .sessionClosed, .expiryOutdated:
            plain(header)
            return .closeWhenSent(nil)
        }
        return .none
    }

    mutating func respond(toSync request: RequestPipeline.Request, zxid: Int64) -> ResponseAction {
        guard case .path(let path) = request.detail else { return .drop }
        self.path(ReplyHeader(xid: request.xid, zxid: zxid), path.rawSpan)
        return .none
    }

    mutating func respond(
        to request: RequestPipeline.Request,
        _ refusal: Refusal,
        zxid: Int64
    ) -> ResponseAction {
        switch refusal.effect {
        case .close(let reason): return .closeWhenSent(reason)
        case .error(let code):
            if request.opcode == .createSession { return .closeWhenSent(.failed) }
            plain(ReplyHeader(xid: request.xid, zxid: zxid, error: code.rawValue))
            return .none
        }
    }

    // MARK: Multi

    private mutating func respond(
        to request: RequestPipeline.Request,
        _ results: [ZnodeOutcome],
        _ header: ReplyHeader
    ) -> ResponseAction {
        guard case .steps(let opcodes) = request.detail, opcodes.count == results.count else {
            return .drop
        }
        let hasFailed = results.contains { $0.error != nil }
        let mark = begin(header)
        for (opcode, result) in zip(opcodes, results) {
            if hasFailed {
                multiError(result.error?.code ?? 0)
            } else {
                step(opcode, result)
            }
        }
        multiHeader(.end)
        end(mark)
        let isDelayed = hasFailed && results.contains { $0.error == .connectionLoss }
        return isDelayed ? .logRestoreDelay : .none
    }

    private mutating func step(_ opcode: Opcode, _ result: ZnodeOutcome) {
        // The real server answers every create but the plain one as a create2.
        let shown: Opcode
        switch opcode {
        case .createContainer, .createTTL: shown = .create2
        default: shown = opcode
        }
        multiHeader(MultiHeader(opcode: shown.rawValue, isDone: false, error: 0))
        switch result {
        case .created(let path, let stat):
            juteBytes(path.bytes.rawSpan)
            if !shown.returnsPathOnly { self.stat(stat) }
        case .existed(let path): juteBytes(path.bytes.rawSpan)
        case .stat(let stat): self.stat(stat)
        default: return
        }
    }
}

extension Refusal {
    enum Effect {
        case close(CloseReason)
        case error(ErrorCode)
    }

    /// What the client is told. If the request may still take effect, the connection closes. That
    /// is how ZooKeeper reports an unknown outcome, and clients then go to another server.
    var effect: Effect {
        switch self {
        case .noLeader: .close(.noLeader)
        case .timedOut: .close(.timedOut)
        case .stopping: .close(.stopping)
        // After a mere error, the client's next pipelined write could succeed and leave a gap.
        case .overloaded: .close(.overloaded)
        case .diskFull: .error(.systemError)
        case .tooLarge: .error(.badArguments)
        case .unknownCommand: .error(.unimplemented)
        }
    }
}

extension Opcode {
    /// Whether it is a create whose response has no stat.
    fileprivate var returnsPathOnly: Bool { self == .create || self == .createIfNotExists }
}
