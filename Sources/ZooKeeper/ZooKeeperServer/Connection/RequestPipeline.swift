import DequeModule
import Fairness
import LogCommands
import Replica
import Watches
import ZooKeeperProtocol

/// One connection's requests that are in the log, and what comes back for them.
///
/// Responses, watch events and the session's end leave it in the order in which the replica
/// delivered them, and responses also in the order of their requests.
final class RequestPipeline {
    struct Request {
        var xid: Int32
        var opcode: Opcode
        /// When the request arrived.
        var startMicroseconds: Int64
        /// The command's length; 0 for a sync.
        var commandBytes: Int
        /// The length of its path in `paths`; 0 if it has none there.
        var pathBytes = 0
        var isTraced: Bool
        var loadPlace: LoadTable.Place
        /// The rarely needed fields. They are boxed, so that most requests are cheap to copy.
        private let extras: Extras?

        private final class Extras {
            let detail: Detail
            let payload: [UInt8]?

            init(detail: Detail, payload: [UInt8]?) {
                (self.detail, self.payload) = (detail, payload)
            }
        }

        @inline(__always)
        init(
            xid: Int32,
            opcode: Opcode,
            startMicroseconds: Int64,
            detail: Detail = .none,
            commandBytes: Int = 0,
            payload: [UInt8]? = nil,
            isTraced: Bool = false,
            loadPlace: LoadTable.Place = LoadTable.Place()
        ) {
            (self.xid, self.opcode, self.startMicroseconds) = (xid, opcode, startMicroseconds)
            (self.commandBytes, self.isTraced, self.loadPlace) = (commandBytes, isTraced, loadPlace)
            if case .none = detail, case nil = payload {
                extras = nil
            } else {
                extras = Extras(detail: detail, payload: payload)
            }
        }

        var detail: Detail { extras?.detail ?? .none }
        /// The command, if the audit log or a report may need it.
        var payload: [UInt8]? { extras?.payload }

        enum Detail {
            case none
            /// A sync's path, which its response repeats.
            case path([UInt8])
            /// The operations of a multi.
            case steps([Opcode])
            indirect case reconfig(PendingReconfig)
        }
    }

    enum Deferred {
        case event(ZnodeWatchEvent)
        case completion(UInt32, Completion)
        case sessionEnd(SessionEnd)
    }

    private let countMax: Int
    private let bytesMax: Int
    private var requests = Deque<Request>()
    private(set) var count = 0
    private(set) var commandBytes = 0
    private(set) var paths = PathQueue()
    /// Whether the newest request is a sync or a reconfig.
    private var isLastBarrier = false
    /// The tag of the oldest request. Later requests have consecutive tags.
    private var firstTag: UInt32 = 0
    /// Completions that came before those of earlier requests.
    private var early: [UInt32: Completion] = [:]
    /// An event whose ACL must be checked against the state, and everything after it.
    private var deferred: [Deferred] = []

    /// - Parameters:
    ///   - countMax: requests that may be in work.
    ///   - bytesMax: bytes of their commands; the first may be longer.
    init(countMax: Int, bytesMax: Int) {
        self.countMax = countMax
        self.bytesMax = bytesMax
    }

    var isEmpty: Bool { count == 0 }
    var first: Request? { requests.first }
    var pending: [Request] { Array(requests) }

    // MARK: Requests

    /// Whether the next request may begin. A read waits for all earlier writes. A write waits for a
    /// sync: it could precede the sync's barrier in the log, and get a lower zxid than the sync.
    @inline(__always)
    func admits(isWrite: Bool) -> Bool {
        if count == 0 { return true }
        guard isWrite, !isLastBarrier, count < countMax else { return false }
        return commandBytes < bytesMax
    }

    /// - Returns: the tag that the request's completion carries.
    @inline(__always)
    func append(_ request: consuming Request, path: RawSpan = RawSpan()) -> UInt32 {
        request.pathBytes = path.byteCount
        paths.append(path)
        let tag = firstTag &+ UInt32(count)
        count += 1
        isLastBarrier = request.opcode == .sync || request.opcode == .reconfig
        commandBytes += request.commandBytes
        requests.append(request)
        return tag
    }

    /// The channel is gone; nothing more is delivered.
    func removeAll() {
        requests.removeAll()
        count = 0
        commandBytes = 0
        paths = PathQueue()
    }

    // MARK: Deliveries

    enum CompletionAction {
        /// Respond, then ask `nextCompleted` for those that came early.
        case respond(Request)
        case wait
    }

    func completed(_ tag: UInt32, _ completion: Completion) -> CompletionAction {
        guard deferred.isEmpty else {
            deferred.append(.completion(tag, completion))
            return .wait
        }
        guard tag == firstTag else {
            early[tag] = completion
            return .wait
        }
        guard let request = removeFirst() else { return .wait }
        return .respond(request)
    }

    /// The next request in order, if it has been completed already.
    func nextCompleted() -> (request: Request, completion: Completion)? {
        guard !early.isEmpty, let completion = early.removeValue(forKey: firstTag),
            let request = removeFirst()
        else { return nil }
        return (request, completion)
    }

    private func removeFirst() -> Request? {
        guard let request = requests.popFirst() else { return nil }
        count -= 1
        firstTag &+= 1
        commandBytes -= request.commandBytes
        paths.removeFirst(byteCount: request.pathBytes)
        return request
    }

    enum EventAction {
        case send
        case wait
    }

    /// An event that not everybody may see waits until the state can be read.
    func watchFired(_ event: ZnodeWatchEvent) -> EventAction {
        if deferred.isEmpty, event.acl.isWorldReadable { return .send }
        deferred.append(.event(event))
        return .wait
    }

    enum SessionEndAction {
        case end
        case wait
    }

    func sessionEnded(_ reason: SessionEnd) -> SessionEndAction {
        if deferred.isEmpty { return .end }
        deferred.append(.sessionEnd(reason))
        return .wait
    }

    /// What has waited for the state, in order. Its completions go through `completed` again.
    func takeDeferred() -> [Deferred] {
        var taken: [Deferred] = []
        swap(&taken, &deferred)
        return taken
    }
}

extension Completion {
    /// A barrier that is delivered late counts from the entry that was delivered last: events up to
    /// there have been sent.
    func seen(at index: UInt64) -> Completion {
        guard case .barrier(let passed) = self else { return self }
        return .barrier(index: max(passed, index))
    }
}
