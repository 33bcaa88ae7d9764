import Audit
import Bytes
import LMDB
import LogCommands
import Logging
import NIOCore
import Replica
import StateMachine
import Watches
import Workers
import ZnodeAccess
import ZooKeeperProtocol

/// One client's connection: passes events of the channel and the replica to its parts, and performs
/// the actions that they return. `SessionState` decides when it reads, sends and closes,
/// `RequestPipeline` in which order responses leave. Only this file changes them.
///
/// Frames are parsed in place. A request that changes something goes to the log; one that reads is
/// answered at once if no earlier request is in work, and otherwise stays unparsed, with all that
/// follows it. So a client's requests take effect in the order in which it sent them.
final class ZooKeeperConnection {
    let loop: ZooKeeperLoop
    let replica: ReplicaHandle
    let frontEnd: ZooKeeperFrontEnd
    private(set) var context: ChannelHandlerContext?
    private(set) var slot = ClientSlot(rawValue: .max)
    private(set) var state = SessionState()
    private(set) var session = ClientSession()
    var authentication: ClientAuthentication { didSet { access = nil } }
    /// For the open snapshot; made at the first list that is not open.
    var access: AccessCheck?
    /// Of the rules that `authentication` has.
    private var rulesGeneration: Int
    /// Whether the client has read `KeeperFeatures`, as ClickHouse does first.
    var expectsKeeper = false
    private(set) var pipeline: RequestPipeline
    private(set) var statistics: ConnectionStatistics
    private(set) var input = InputBuffer()
    private var output = ClientOutput()
    private var isResumeScheduled = false
    /// Work of this turn that the requests' bytes do not account for.
    var steps = 0
    private let stepsMax: Int
    private var awaitsTurn = false
    /// What is left of the setWatches that is the first unparsed frame.
    var unrestored: SetWatchesRecord?
    /// For the getAllChildrenNumber that is the first unparsed frame.
    var longCount: LongCount?
    /// For the multi that is the first unparsed frame.
    var longMulti: LongMulti?
    /// Formats the response to a four-letter word.
    var reportJob: WorkerJob?
    /// For the commands in the log, and all of the first unparsed frame.
    private var requestMemory: ReservedMemory
    private var frameBytes = 0
    /// Since when that frame is being received; nil: there is none, or it waits.
    private var frameBegan: Int64?
    /// For a long response, until the channel has room again.
    private var responseMemory: ReservedMemory
    var lacksResponseMemory = false
    var watchMemory: ReservedMemory
    /// The slot of a closed connection, until its watches are removed.
    private var closedSlot: ClientSlot?

    /// - Parameter subject: of the client's verified certificate.
    init(loop: ZooKeeperLoop, frontEnd: ZooKeeperFrontEnd, subject: String?) {
        rulesGeneration = loop.settings.authentication.generation
        authentication = ClientAuthentication(
            rules: loop.settings.authentication.rules,
            subject: subject
        )
        self.loop = loop
        replica = loop.replica
        self.frontEnd = frontEnd
        stepsMax = loop.limits.stepsPerTurnMax
        requestMemory = ReservedMemory(of: loop.settings.requestMemory)
        responseMemory = ReservedMemory(of: loop.settings.responseMemory)
        watchMemory = ReservedMemory(of: loop.settings.watchMemory)
        pipeline = RequestPipeline(
            countMax: loop.limits.outstandingRequestsMax,
            bytesMax: loop.limits.outstandingBytesMax
        )
        statistics = ConnectionStatistics(
            establishedMilliseconds: loop.replica.clock.wall(),
            connectedAt: loop.now
        )
    }

    var limits: ZooKeeperLimits { loop.settings.limits }
    private var isAttached: Bool { slot.rawValue != .max }

    // MARK: Channel

    func added(_ context: ChannelHandlerContext) { self.context = context }

    func opened() {
        guard !isAttached else { return }
        slot = replica.attach(self)
        session.connected(from: ClientAddress(context?.remoteAddress))
        loop.add(self)
    }

    func closed() {
        _ = state.close()
        release()
    }

    func removed() {
        release()
        context = nil
    }

    private func release() {
        guard isAttached else { return }
        replica.unbind(session: session.id, from: slot)
        replica.beginDetaching(slot)
        closedSlot = exchange(&slot, with: ClientSlot(rawValue: .max))
        removeWatches()
        loop.remove(self)
        input.removeAll()
        if loop.audit != nil { for request in pipeline.pending { auditWrite(request, nil) } }
        pipeline.removeAll()
        requestMemory.shrink(to: 0)
        responseMemory.shrink(to: 0)
        (reportJob, longCount, longMulti) = (nil, nil, nil)
    }

    private func removeWatches() {
        guard let slot = closedSlot else { return }
        let watchesMax = max(1, stepsMax / ZooKeeperLimits.stepsPerWatch)
        guard replica.continueDetaching(slot, watchesMax: watchesMax) else { return awaitTurn() }
        closedSlot = nil
        watchMemory.shrink(to: 0)
    }

    func readRequested() {
        if case .read = input.readRequested() { context?.read() }
    }

    func received(_ buffer: inout ByteBuffer) {
        loop.traffic.bytesReceived += UInt64(buffer.readableBytes)
        withSnapshot {
            input.prepend(to: &buffer)
            parse(&buffer, isNew: true)
        }
    }

    func readCompleted() {
        guard isAttached, unsentBytes > 0 || state.closesWhenSent else { return }
        replica.hasResponded(slot)
    }

    func writabilityChanged(isWritable: Bool) {
        output.isWritable = isWritable
        checkBacklog()
        guard isWritable, state.isStalled else { return }
        withSnapshot { resume() }
        send()
    }

    /// The client has closed its side, and may still read: its requests are finished first. The
    /// real server hangs up at once, and leaves it unknown what was done.
    func inputEnded() {
        state.inputEnded()
        send()
    }

    // MARK: Input

    /// Runs `body` while a snapshot is open, after everything that led to it was delivered.
    private func withSnapshot(_ body: () -> Void) {
        do throws(LMDBError) { try replica.begin() } catch {
            loop.logger.error("failed to read the state", metadata: ["error": "\(error)"])
            return close(.failed)
        }
        if !state.isEnding { body() }
        replica.end()
    }

    /// Tries a frame again that waits for something of which the connection is not told.
    func resumeSoon() {
        guard !isResumeScheduled else { return }
        isResumeScheduled = true
        let pause = TimeAmount.milliseconds(ZooKeeperLimits.readinessPollMilliseconds)
        loop.eventLoop.assumeIsolated().scheduleTask(in: pause) {
            self.isResumeScheduled = false
            self.resumeIfStalled()
        }
    }

    func resumeIfStalled() {
        guard isAttached, !state.isEnding, state.isStalled else { return }
        withSnapshot { resume() }
        send()
    }

    /// Whether the connection may work on. If not, it is queued behind the others that did much.
    func hasTurn() -> Bool {
        if steps < stepsMax { return true }
        awaitTurn()
        return false
    }

    private func awaitTurn() {
        if !exchange(&awaitsTurn, with: true) { loop.awaitTurn(self) }
    }

    func takeTurn() {
        (steps, awaitsTurn) = (0, false)
        removeWatches()
        resumeIfStalled()
    }

    /// Reserves memory for all of a frame at once: connections that held parts could wait for each
    /// other.
    func reserve(frameBytes bytes: Int) -> Bool {
        if requestMemory.grow(to: pipeline.commandBytes + bytes, for: context?.remoteAddress) {
            return true
        }
        resumeSoon()
        return false
    }

    func reserve(responseBytes bytes: Int) -> Bool {
        responseMemory.grow(to: bytes, for: context?.remoteAddress)
    }

    /// Parses what has waited. A snapshot must be open.
    private func resume() {
        var buffer = input.take()
        parse(&buffer, isNew: false)
    }

    private func parse(_ buffer: inout ByteBuffer, isNew: Bool) {
        followRules()
        let now = loop.microseconds
        input.willParse(at: now, isNew: isNew, hasWaited: state.willParse())
        let result = handleFrames(buffer.readableBytesSpan)
        let hasProgress = result.consumed > 0
        access = nil
        if steps < stepsMax { steps = 0 }
        frameBytes = result.reservedBytes
        requestMemory.shrink(to: pipeline.commandBytes + frameBytes)
        if hasProgress || result.mustWait { frameBegan = nil }
        if frameBytes > 0, !result.mustWait { frameBegan = frameBegan ?? now / 1_000 }
        if loop.unmeasuredReads > 0 {
            measureReads(buffer.readableBytesSpan.extracting(first: result.consumed))
        }
        buffer.moveReaderIndex(forwardBy: result.consumed)
        state.parsed(mustWait: result.mustWait)
        // A ping that waits behind a write is a sign of life, too.
        if isNew || hasProgress, state.phase == .open { touch(at: now / 1_000) }
        let action = input.keep(
            buffer,
            isStalled: state.isStalled,
            hasProgress: hasProgress,
            bytesMax: result.lacksMemory ? 0 : limits.unparsedBytesMax
        )
        if case .read = action { context?.read() }
    }

    private func touch(at time: Int64) {
        if case .renew = session.touch(at: time, interval: limits.touchMilliseconds) {
            replica.touch(session.id)
        }
    }

    // MARK: Session

    /// A client that new rules take an identity from loses its connection, and so its watches.
    private func followRules() {
        let generation = loop.settings.authentication.generation
        if generation == rulesGeneration { return }
        rulesGeneration = generation
        if !authentication.adopt(loop.settings.authentication.rules) { revoke() }
    }

    private func revoke() {
        guard !state.isEnding else { return }
        auditAuthentication("reload", code: .authFailed)
        closeWhenSent(.authentication, ["error": "the rules of authentication have changed"])
    }

    func connect(_ request: ConnectRequest) {
        let action = session.connect(request, loop.settings, loop.sessionIDs)
        state.connectRequested()
        countReceived()
        switch action {
        case .submit(let command): submit(command, xid: 0, .createSession)
        case .refuse:
            auditAuthentication("attachSession", code: .sessionExpired)
            refuseSession()
            loop.deliverSoon()
        }
    }

    func beginReadOnlySession(_ request: ConnectRequest, resumes: Bool) {
        let isOpen = session.beginReadOnly(
            request,
            resumes: resumes,
            loop.settings,
            loop.sessionIDs
        )
        state.connectRequested()
        countReceived()
        if isOpen { return attachSession(timeoutMilliseconds: session.timeoutMilliseconds) }
        auditAuthentication("attachSession", code: .sessionExpired)
        write(session.refused())
        closeWhenSent(.unknownSession)
    }

    func attachSession(timeoutMilliseconds: Int32) {
        guard case .reply = state.sessionAttached(hasUnparsed: !input.isEmpty) else { return }
        replica.bind(session: session.id, connection: session.header.connection, to: slot)
        statistics.sessionAttached()
        write(session.attached(timeoutMilliseconds: timeoutMilliseconds))
    }

    /// The session is unknown, or the password is wrong; the client takes it for expired.
    /// The session's holder loses its connection, as in the real server; the session stays.
    func refuseSession() {
        recordCloseReason(.unknownSession)
        replica.dropHolder(of: session.id, otherThan: slot)
        frontEnd.dropHolder(of: session.id, otherThan: loop)
        write(session.refused())
        closeWhenSent()
    }

    /// A four-letter word came in place of a connect request.
    func reportRequested() {
        state.reportRequested()
        countReceived()
    }

    // MARK: Output

    /// What was written and not handed to the channel.
    var unsentBytes: Int { output.replies.count }

    /// Has `body` write replies or events. It must not call what writes or sends by itself.
    @discardableResult
    func write<Result>(_ body: (inout ReplyBuffer) -> Result) -> Result {
        if !output.replies.isLent { output.replies.lend(loop.takeBuffer()) }
        return body(&output.replies)
    }

    private func write(_ reply: ConnectReply) {
        let before = unsentBytes
        write { out in out.connect(reply) }
        countSent(unsentBytes - before)
    }

    private func write(_ event: ZnodeWatchEvent) {
        followRules()
        guard authentication.isAdmitted else { return revoke() }
        let before = unsentBytes
        write { out in
            let zxid = Int64(bitPattern: event.zxid)
            out.event(kind: event.kind.rawValue, path: event.path.bytes.rawSpan, zxid: zxid)
        }
        let bytes = unsentBytes - before
        loop.traffic.eventBytesSent &+= UInt64(bytes)
        switch event.kind {
        case .created: loop.usage.createdEvents &+= 1
        case .deleted: loop.usage.deletedEvents &+= 1
        case .dataChanged: loop.usage.changedEvents &+= 1
        case .childrenChanged: loop.usage.childEvents &+= 1
        }
        countSent(bytes)
    }

    /// Hands what was written to the channel, and closes it if this was the last.
    func send() {
        guard let context else { return }
        switch state.willSend(hasRequests: !pipeline.isEmpty) {
        case .ignore: return
        case .send:
            sendReplies()
            checkBacklog()
        case .sendLast:
            let written = context.writeAndFlush(NIOAny(output.replies.drain()))
            written.assumeIsolated().whenComplete { _ in self.close() }
        }
    }

    private func sendReplies() {
        guard let context, unsentBytes > 0 else { return }
        var bytes = output.takeReplies()
        context.writeAndFlush(NIOAny(bytes), promise: nil)
        loop.giveBack(&bytes)
    }

    /// No more requests are read from a client that does not take its responses.
    func hasRoomForResponses() -> Bool {
        if unsentBytes >= limits.unsentBytesMax { sendReplies() }
        return context != nil && output.isWritable
    }

    /// Drops a client that takes nothing of what was sent, or that events pile up for.
    private func checkBacklog() {
        if output.isWritable {
            if responseMemory.isCounted { responseMemory.shrink(to: unsentBytes) }
            return output.channelHasRoom()
        }
        guard let channel = context?.channel else { return }
        // A channel without the option is a test's, which holds nothing back.
        let unsent = try? channel.syncOptions?.getOption(.bufferedWritableBytes)
        if let unsent { responseMemory.shrink(to: unsent + unsentBytes) }
        if case .close = output.check(unsentBytes: unsent, at: loop.now, limits) {
            drop(.notReading)
        }
    }

    // MARK: Closing

    /// Called regularly by the loop.
    func sweep(at time: Int64) {
        followRules()
        if isAttached, watchMemory.isCounted { releaseUnusedWatchMemory() }
        if state.phase == .closing { send() }
        if let frameBegan, time - frameBegan >= limits.frameMilliseconds {
            return close(.slowRequest)
        }
        let age = time - statistics.connectedAt
        switch state.sweep(age: age, timeout: limits.sessionlessMilliseconds) {
        case .checkBacklog: checkBacklog()
        case .expire:
            loop.traffic.sessionlessExpired += 1
            close(.noSession)
        case .wait: return
        }
    }

    /// Finishes what is in work, then closes.
    func retire() {
        state.retire()
        send()
    }

    /// Reads nothing more, and closes after what has been written so far.
    func closeWhenSent(_ reason: CloseReason? = nil, _ facts: Logger.Metadata = [:]) {
        if let reason { recordCloseReason(reason, facts) }
        state.closeWhenSent()
    }

    func drop(_ reason: CloseReason) {
        loop.traffic.connectionsDropped += 1
        close(reason)
    }

    /// Closes without waiting for what is unsent.
    func close(_ reason: CloseReason? = nil) {
        if let reason { recordCloseReason(reason) }
        if case .closeChannel = state.close() { context?.close(promise: nil) }
    }

    /// Counts and logs why the server closes the connection; only the first reason.
    func recordCloseReason(_ reason: CloseReason, _ facts: Logger.Metadata = [:]) {
        guard case .log = state.closeReasonFound() else { return }
        var facts = facts
        if session.id != .none { facts["session"] = "\(session.id)" }
        let client = session.header.client
        loop.recordClose(reason, from: "\(client.host):\(client.port)", facts)
    }
}

// MARK: - Requests in the log

extension ZooKeeperConnection: LoopClient {
    /// - Returns: the tag for the request's proposal or barrier.
    @inline(__always)
    func append(_ request: consuming RequestPipeline.Request, path: RawSpan = RawSpan()) -> UInt32 {
        pipeline.append(request, path: path)
    }

    func completed(tag: UInt32, _ completion: Completion) {
        replica.wantsFlush(slot)
        complete(tag, completion.seen(at: replica.deliveredIndex))
    }

    private func complete(_ tag: UInt32, _ completion: Completion) {
        guard case .respond(let request) = pipeline.completed(tag, completion) else { return }
        respond(to: request, completion)
        while let next = pipeline.nextCompleted() { respond(to: next.request, next.completion) }
    }

    func watchFired(_ event: ZnodeWatchEvent) {
        replica.wantsFlush(slot)
        if case .send = pipeline.watchFired(event) { write(event) }
    }

    func sessionEnded(_ reason: SessionEnd) {
        guard state.acceptsResponses else { return }
        replica.wantsFlush(slot)
        if case .end = pipeline.sessionEnded(reason) { endSession(reason) }
    }

    private func endSession(_ reason: SessionEnd) {
        let isServing = replica.status.notServingReason == nil
        if case .close(let reason) = state.sessionEnded(reason, isServing: isServing) {
            recordCloseReason(reason)
        }
    }

    func flush() {
        for item in pipeline.takeDeferred() {
            switch item {
            case .event(let event): if mayRead(event.acl) { write(event) }
            case .completion(let tag, let completion): complete(tag, completion)
            case .sessionEnd(let reason): endSession(reason)
            }
        }
        access = nil
        requestMemory.shrink(to: pipeline.commandBytes + frameBytes)
        if !state.isEnding, state.isStalled { resume() }
        if isAttached { replica.wantsTurnEnd(slot) }
    }

    func turnEnded() { send() }
}

// MARK: - Counting

extension ZooKeeperConnection {
    private func countReceived() {
        loop.traffic.packetsReceived += 1
        statistics.countReceived()
    }

    func countReceived(_ opcode: Opcode?, xid: Int32) {
        loop.traffic.packetsReceived += 1
        statistics.countReceived(opcode, xid: xid)
    }

    func countSent(_ bytes: Int) {
        loop.traffic.sent(replyBytes: bytes)
        statistics.countSent()
    }

    /// An event in front of a response, which counts the bytes of both.
    func countEventSent() {
        loop.traffic.packetsSent += 1
        statistics.countSent()
    }

    /// - Parameters:
    ///   - zxid: nil: the reply is an error that no entry of the log has caused.
    ///   - time: in milliseconds.
    func recordReply(zxid: Int64?, at time: Int64) { statistics.recordReply(zxid: zxid, at: time) }

    func recordLatency(_ milliseconds: UInt32, times count: UInt64 = 1) {
        loop.traffic.latency.add(milliseconds, times: count)
        statistics.recordLatency(milliseconds, times: count)
    }

    func resetStatistics() { statistics.reset() }
}
