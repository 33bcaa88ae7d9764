import Commands
import ConsulProtocol
import NIOCore
import Replica
import ServerMetrics
import Watches

/// A client's connection. Handles its requests in order, one at a time; later ones wait in
/// `RequestQueue`, also while the client does not read its responses.
///
/// `ConnectionPhase` decides what an event means, and this handler does it. Completions of the
/// replica come by `completed` and are handled in `flush`; a blocking query is answered by
/// `BlockingQueries`. No buffer is kept between requests, so a waiting client costs little more
/// than its channel.
final class ConsulConnection: ChannelDuplexHandler, LoopClient {
    typealias InboundIn = RequestPart
    typealias OutboundIn = Never
    typealias OutboundOut = ByteBuffer

    /// Strong: at shutdown the server releases the loop before its connections are closed.
    let loop: ConsulLoop
    /// In the loop's `ConnectionTable`.
    var position = 0
    /// In the loop's `BlockingQueries`; nil: no blocking query waits.
    var queryPosition: BlockingQueries.Position?
    private var slot: ClientSlot?
    private var context: ChannelHandlerContext?
    private let policy: HTTPPortPolicy
    private var clientAddress = ClientAddress.none
    /// Whether the client uses the Unix socket, where it has no address.
    private var isLocal = false
    private var phase = ConnectionPhase()
    private var queue = RequestQueue()
    private var writer = ResponseWriter()
    /// Of the request in work.
    private var options = ResponseOptions()
    private var timing = RequestTiming()
    private var trace = RequestTraceInfo()
    /// Whether the bytes of this turn completed any part of a request.
    private var hasNewParts = false
    private var isFlushScheduled = false
    /// Whether a snapshot of the state is open.
    private var isReading = false

    init(loop: ConsulLoop, policy: HTTPPortPolicy = HTTPPortPolicy()) {
        self.loop = loop
        self.policy = policy
    }

    // MARK: Channel

    func channelActive(context: ChannelHandlerContext) {
        activate(context)
        context.fireChannelActive()
    }

    func handlerAdded(context: ChannelHandlerContext) {
        if context.channel.isActive { activate(context) }
    }

    private func activate(_ context: ChannelHandlerContext) {
        guard slot == nil else { return }
        let address = context.channel.remoteAddress
        clientAddress = ClientAddress(text: address?.ipAddress, port: address?.port)
        isLocal = address?.protocol == .unix
        let now = loop.replica.clock.monotonic()
        guard loop.connections.all.count < loop.limits.connectionsMax else {
            return drop(context, .tooManyConnections, now: now)
        }
        self.context = context
        phase.awaitHead(since: now)
        slot = loop.replica.attach(self)
        loop.connections.insert(self)
    }

    func channelInactive(context: ChannelHandlerContext) {
        deactivate()
        context.fireChannelInactive()
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        deactivate()
    }

    private func deactivate() {
        guard let slot else { return }
        self.slot = nil
        endReading()
        loop.queries.remove(self, on: loop)
        loop.replica.detach(slot)
        loop.connections.remove(self)
        context = nil
        phase.close()
        queue.removeAll()
        _ = writer.take()
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        hasNewParts = true
        let part = unwrapInboundIn(data)
        if mustQueue { queue.append(part) } else { receive(part) }
    }

    /// Whether a part that arrives now has to wait.
    private var mustQueue: Bool { !queue.isEmpty || !takesParts }

    private var takesParts: Bool {
        phase.takesParts(hasRoom: writer.hasRoom(bytesMax: loop.limits.unsentBytesMax))
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        // Bytes that completed no part are the beginning of a head.
        if !hasNewParts, queue.isEmpty { phase.awaitHead(since: loop.replica.clock.monotonic()) }
        hasNewParts = false
        endReading()
        writeAtTurnEnd()
        context.fireChannelReadComplete()
    }

    func read(context: ChannelHandlerContext) {
        if queue.allowsReading(partsMax: loop.limits.pipelinedPartsMax) { context.read() }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        writer.isWritable = context.channel.isWritable
        if !queue.isEmpty, takesParts { scheduleFlush() }
        context.fireChannelWritabilityChanged()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed {
            phase.closeInput()
            closeIfFinished()
        }
        context.fireUserInboundEventTriggered(event)
    }

    private func closeIfFinished() {
        if queue.isEmpty, phase.isFinished { close() }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // The last response may still be on its way.
        if !phase.isClosing { context.close(promise: nil) }
    }

    /// Opens a new snapshot for each request: a pipelined one may have been sent after a response
    /// that the snapshot of the request before it does not show.
    private func beginReading() -> Bool {
        endReading()
        isReading = loop.beginReading()
        return isReading
    }

    private func endReading() {
        guard isReading else { return }
        isReading = false
        loop.measureResponded()
        loop.replica.end()
    }

    // MARK: Requests

    private func receive(_ part: RequestPart) {
        switch part {
        case .head(let head): if phase.isIdle { begin(head) }
        case .body(let bytes): if let refusal = phase.append(bytes) { refuse(refusal) }
        case .end: if let request = phase.endRequest() { dispatch(request) }
        case .malformed(let reason): refuse(reason)
        }
    }

    private func begin(_ head: RequestHead) {
        if let refusal = policy.cluster?.refusal(of: head) {
            // Not counted as an error: each agent's first request is refused.
            writer.encode(refusal, on: loop, headers: policy.responseHeaders)
            return close(whileSending: true)
        }
        loop.counts.requests += 1
        timing = RequestTiming(began: loop.replica.clock.microseconds())
        if loop.watch.isTracing { trace.begin(head, &timing, on: loop) }
        switch IncomingRequest.begin(head, limits: loop.limits) {
        case .proceed(let request):
            phase.begin(request, at: timing.began / 1_000)
            options = request.options
            if request.wantsContinue {
                writer.append(ByteBuffer(string: "HTTP/1.1 100 Continue\r\n\r\n"))
                write()
            }
        case .refuse(let response): refuse(response)
        case .bare(let status): refuse(status: status)
        }
    }

    private func refuse(_ reason: MalformedRequest) {
        // It may be the rest of a request that was refused.
        if phase.isClosing { return }
        switch reason {
        case .head(let error): refuse(status: error.status)
        case .body(let error): refuse(.text(500, error.text))
        }
    }

    /// Responds as Go's server does where no handler is reached, and closes.
    private func refuse(status: String) {
        let response =
            "HTTP/1.1 \(status)\r\nContent-Type: text/plain; charset=utf-8\r\n"
            + "Connection: close\r\n\r\n\(status)"
        writer.append(ByteBuffer(string: policy.responseHeaders.added(to: response)))
        close(whileSending: true)
    }

    /// Responds and closes without reading the rest of the request.
    private func refuse(_ response: Response) {
        var response = response
        response.head.connection = .close
        loop.counts.errors += 1
        writer.encode(response, on: loop, headers: policy.responseHeaders)
        close(whileSending: true)
    }

    private func dispatch(_ incoming: IncomingRequest) {
        guard beginReading() else { return respond(.text(500, "state is not readable")) }
        guard var request = incoming.request else { return respond(incoming.response) }
        request.body = incoming.body
        request.client = clientAddress
        timing.record(request)
        if loop.watch.isOn { trace.record(request, isLocal: isLocal) }
        if let refusal = policy.refusal(of: request, isLocal: isLocal) { return respond(refusal) }
        perform(Dispatch.step(request, on: loop))
    }

    private func perform(_ action: HandlerAction) {
        switch action {
        case .respond(let response):
            timing.kind = .read
            respond(response)
        case .propose(let payloads, let kind):
            guard let slot else { return }
            timing.kind = .write
            let tag = phase.awaitCommands(payloads.count, kind)
            for payload in payloads { loop.replica.propose(payload, from: slot, tag: tag) }
        case .ask(let query, let options):
            loop.counts.queries += 1
            timing.kind = .read
            let wait = loop.wait(for: options.consistency)
            if case .nothing = wait { return evaluate(query, options) }
            awaitBarrier(wait, .query(query, options))
        case .wait(let request, let consistency):
            timing.kind = .read
            awaitBarrier(loop.wait(for: consistency), .request(request, consistency))
        case .operate(let request): runOffLoop(.json) { $0.operate(request, $1) }
        case .export(let isStale): export(isStale: isStale)
        case .reload: runOffLoop(.none) { $0.reload($1) }
        case .collect(let format):
            runOffLoop(format == .json ? .json : .prometheus) { $0.collect(format, $1) }
        }
    }

    /// Starts work whose response, of type `content`, comes from another thread.
    private func runOffLoop(
        _ content: ResponseHead.Content,
        _ work: (ConsulSettings, @escaping @Sendable (AdminResponse) -> Void) -> Void
    ) {
        guard let context else { return }
        let tag = phase.awaitAdminResponse(content)
        let connection = NIOLoopBound(self, eventLoop: context.eventLoop)
        let limit = TimeAmount.milliseconds(loop.limits.operationMillisecondsMax)
        let timeout = context.eventLoop.scheduleTask(in: limit) {
            connection.value.completed(tag: tag, .failure(500, "leader did not respond"))
        }
        work(loop.settings) { response in
            timeout.cancel()
            connection.eventLoop.execute { connection.value.completed(tag: tag, response) }
        }
    }

    private func completed(tag: UInt32, _ response: AdminResponse) {
        let time = loop.replica.clock.microseconds()
        guard phase.completed(tag: tag, response, at: time) else { return }
        // Not measured: the time is that of other threads.
        timing = RequestTiming()
        flush()
    }

    private func export(isStale: Bool) {
        guard let context else { return }
        phase.beginExport()
        SnapshotStreamer(context.channel, loop) { [weak self] event in
            guard let self, phase.isExporting else { return }
            switch event {
            case .refused(let response): end(with: response)
            case .begins(var head):
                options.apply(to: &head)
                writer.encode(head, on: loop, headers: policy.responseHeaders)
                write()
            case .ended:
                phase.endExport()
                if loop.isRetiring || options.connection == .close { close() } else { flush() }
            }
        }.start(isStale: isStale)
    }

    private func awaitBarrier(_ wait: ConsulLoop.Wait, _ read: PendingRead) {
        guard let slot else { return }
        let ledTerm = loop.status.isLeader ? loop.status.term : nil
        let now = loop.replica.clock.monotonic()
        let tag = phase.awaitBarrier(read, ledTerm: ledTerm, since: now)
        switch wait {
        case .localBarrier: loop.replica.localBarrier(from: slot, tag: tag)
        case .barrier, .nothing: loop.replica.barrier(from: slot, tag: tag)
        }
    }

    private func evaluate(_ query: StateQuery, _ options: ReadOptions) {
        if options.index == 0 { return respond(Evaluator.evaluate(query, on: loop).response) }
        let result = loop.queries.evaluateUnlessThrottled(query, on: loop)
        if let result, result.index > options.index || result.response.head.status >= 500 {
            return respond(result.response)
        }
        let jitterMax = UInt64(max(1, options.waitMilliseconds / loop.limits.waitJitterDivisor))
        timing.kind = .waiting
        if !timing.isTraced { trace = RequestTraceInfo() }
        let isWaiting = loop.queries.wait(
            self,
            for: query,
            above: options.index,
            milliseconds: options.waitMilliseconds + Int64(loop.random() % jitterMax),
            latest: result,
            on: loop
        )
        if isWaiting { return phase.block() }
        respond((result ?? Evaluator.evaluate(query, on: loop)).response)
    }

    /// The trace info of a request, unless the connection is at a later one.
    func trace(of timing: RequestTiming) -> RequestTraceInfo? {
        self.timing.began == timing.began ? trace : nil
    }

    // MARK: Responses

    /// - Parameter time: when the response was there, in microseconds; nil: in this burst.
    private func respond(_ response: Response, at time: Int64? = nil) {
        var response = response
        if loop.isRetiring { options.connection = .close }
        options.apply(to: &response)
        if response.head.status >= 500 { loop.counts.errors += 1 }
        timing.connection = position
        let end = time ?? (timing.isTraced ? loop.replica.clock.microseconds() : nil)
        if let end { loop.measure(timing, trace, at: end) } else { loop.unmeasured.append(timing) }
        writer.encode(response, on: loop, headers: policy.responseHeaders)
        if response.head.connection == .close { close() }
    }

    /// Responds to the blocking query, whose result was there at `time` (microseconds).
    func unblock(_ shared: SharedResponse, at time: Int64) {
        guard phase.unblock() else { return }
        // The shared bytes lack the headers of the port.
        if options.acceptsPlain, policy.responseHeaders.isEmpty, !loop.isRetiring {
            loop.measure(timing, trace, at: time)
            writer.append(shared.plain)
        } else {
            respond(shared.response, at: time)
        }
        writeAtTurnEnd()
        if !queue.isEmpty { scheduleFlush() }
    }

    /// Ends the request in work with a response that does not come from the replica.
    private func end(with response: Response) {
        phase.end(with: response, at: loop.replica.clock.microseconds())
        flush()
    }

    private func writeAtTurnEnd() {
        if !writer.isEmpty, let slot { loop.replica.wantsTurnEnd(slot) }
    }

    func turnEnded() {
        write()
        if !queue.isEmpty, takesParts { scheduleFlush() }
    }

    private func write() {
        guard let context, let bytes = writer.take() else { return }
        context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
    }

    /// Closes after the last response is sent. `whileSending`: closes only the output at first,
    /// since a full close with unread input would reset the connection and lose the response.
    private func close(whileSending: Bool = false) {
        phase.close()
        queue.removeAll()
        let bytes = writer.take() ?? ByteBuffer()
        guard let context else { return }
        let channel = context.channel
        let written = context.writeAndFlush(wrapOutboundOut(bytes))
        guard whileSending else {
            written.whenComplete { _ in channel.close(promise: nil) }
            return
        }
        written.flatMap { channel.close(mode: .output) }.whenFailure { _ in
            channel.close(promise: nil)
        }
        let linger = TimeAmount.milliseconds(loop.limits.lingerMilliseconds)
        context.eventLoop.scheduleTask(in: linger) { channel.close(promise: nil) }
    }

    // MARK: Replica

    func completed(tag: UInt32, _ completion: Completion) {
        guard let slot else { return }
        let action = phase.completed(tag: tag, completion, at: loop.replica.deliveredAt)
        if case .ignore = action { return }
        if case .applied(let index, _) = completion { timing.index = index }
        if case .resume = action { loop.replica.wantsFlush(slot) }
    }

    func watchFired(_ event: ZnodeWatchEvent) {}

    func sessionEnded(_ reason: SessionEnd) {}

    /// Continues the request in work, then handles those in the queue.
    func flush() {
        switch phase.resume() {
        case .none: break
        case .respond(let response, let time): respond(response, at: time)
        case .read(let read, let ledTerm): resume(read, ledTerm)
        }
        while takesParts, let part = queue.popFirst() { receive(part) }
        endReading()
        writeAtTurnEnd()
        if queue.resumesReading() { context?.read() }
        closeIfFinished()
    }

    /// Not at once: the caller may have more connections to serve, or may be writing to this one.
    private func scheduleFlush() {
        guard !isFlushScheduled, let context else { return }
        isFlushScheduled = true
        context.eventLoop.assumeIsolated().execute {
            self.isFlushScheduled = false
            self.flush()
        }
    }

    private func resume(_ read: PendingRead, _ ledTerm: UInt64?) {
        if read.consistency == .consistent {
            let waited = loop.replica.deliveredAt - timing.began
            loop.counts.consistentTimes.add(UInt64(max(0, waited)))
        }
        guard beginReading() else { return respond(.text(500, "state is not readable")) }
        // Only a leader's own barrier shows that the first entry of its term is applied.
        if loop.status.isLeader, let ledTerm, ledTerm == loop.status.term {
            loop.servingTerm = ledTerm
        }
        switch read {
        case .query(let query, let options): evaluate(query, options)
        case .request(var request, _):
            request.hasWaited = true
            perform(Dispatch.step(request, on: loop))
        }
    }

    // MARK: Timeouts

    /// Closes the connection of a client that sends too slowly or does not read its response.
    /// - Parameter now: milliseconds.
    func checkProgress(now: Int64) {
        guard let context else { return }
        if phase.isAwaitingBarrier, let reason = loop.replica.status.notServingReason {
            return end(with: .text(500, reason))
        }
        switch phase.checkTimeout(now: now, loop.limits) {
        case .none: break
        case .close: return drop(context, .notSending, now: now)
        case .leaderTimedOut:
            timing = RequestTiming()
            return end(with: .text(500, "rpc error: leader timed out"))
        }
        // Only a test's channel lacks the option; it holds nothing back.
        let unsentBytes = (try? context.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
        let stalled = writer.stalledMilliseconds(unsentBytes: unsentBytes, now: now)
        if stalled > loop.limits.stalledWriteMillisecondsMax {
            drop(context, .notReading, now: now)
        }
    }

    /// Closes the connection without a response.
    private func drop(
        _ context: ChannelHandlerContext,
        _ reason: HTTPPortPolicy.CloseReason,
        now: Int64
    ) {
        let client = RequestTraceInfo.name(of: clientAddress, isLocal: isLocal)
        policy.logClosing(reason, from: client, now: now, loop.logger)
        context.close(promise: nil)
    }

    /// Closes the connection if it is idle; otherwise it closes after its response.
    func retire() {
        if phase.isIdle, queue.isEmpty { close() }
    }

    func closeForShutdown() {
        context?.close(promise: nil)
    }
}
