import Audit
import Bytes
import Clocks
import ConsulProtocol
import Fairness
import HTTP
import HTTPServing
import LogCommands
import MetricTypes
import NIOCore
import Platform
import Replica
import Watches

/// A client with one request in progress at a time: an HTTP/1 connection or an HTTP/2 stream.
///
/// `ConnectionPhase` decides what to do about each event, and this class does it. Its `Transport`
/// carries requests and responses, and its `RequestRecord` feeds metrics and logs. The replica's
/// results arrive in `completed` and are handled in `flush`. A read is a `PendingQuery`; for other
/// requests that take time, see `RequestInWork`.
final class ConsulConnection: LoopClient, RequestReceiver {
    /// The reference is strong because, at shutdown, the server releases the loop before its
    /// connections are closed.
    let loop: ConsulLoop
    /// The connection's position in the loop's `ConnectionTable`.
    var position = 0
    /// The ticket of the connection's last wait in the loop's `BlockingQueries`.
    var queryTicket: BlockingQueries.Ticket?
    var client = HTTPClientOrigin()
    var phase = ConnectionPhase()
    private(set) var slot: ClientSlot?
    private(set) var transport = Transport.closed
    private let policy: HTTPPortPolicy
    /// The response options of the current request.
    var options = ResponseOptions()
    var record = RequestRecord()
    var work = RequestInWork.none
    /// Whether a view of the state is open.
    private var isReading = false
    private let isProbe: Bool

    init(loop: ConsulLoop, policy: HTTPPortPolicy, isProbe: Bool = false) {
        self.loop = loop
        self.policy = policy
        self.isProbe = isProbe
    }

    func open(_ socket: HTTP1Connection, on channel: any Channel) -> Bool {
        client = HTTPClientOrigin(of: channel)
        guard isProbe || loop.hasRoomForConnection else {
            logClosing(.tooManyConnections)
            return false
        }
        open(over: .socket(socket))
        return true
    }

    func open(over transport: Transport) {
        self.transport = transport
        slot = loop.replica.attach(self)
        loop.connections.insert(self, isStream: transport.isStream)
    }

    /// Frees everything that the connection holds, after the client has gone.
    func release() {
        guard let slot = slot.take() else { return }
        record.abandon(by: client, on: loop)
        endReading()
        loop.queries.remove(self, ticket: queryTicket, on: loop)
        if case .stream(let source) = work { source.close() }
        work = .none
        if phase.awaitsCommands || phase.isClosing && transport.isStream {
            loop.replica.withdrawWrites(of: slot)
        }
        loop.replica.detach(slot)
        loop.connections.remove(self, isStream: transport.isStream)
        transport = .closed
        phase.close()
    }

    /// Opens a new view for each request. A pipelined request may have been sent after a write was
    /// acknowledged that the previous view does not show.
    private func beginReading() -> Bool {
        endReading()
        isReading = loop.beginReading()
        return isReading
    }

    func endReading() {
        guard isReading else { return }
        isReading = false
        loop.measureResponded()
        loop.replica.end()
    }

    // MARK: Turns

    /// The fair share that the current request is charged to.
    var share: ShareID { record.load.share(or: client) }

    var holding: LoadHolding? {
        LoadHolding(
            client: record.load.client(or: client),
            connections: transport.isStream ? 0 : 1,
            watches: phase.demand == .nothingForLong ? 1 : 0
        )
    }

    func shareOfRequest() -> ShareID? {
        guard var request = phase.incoming?.request else { return share }
        policy.name(&request, from: client)
        var notes = RequestNotes()
        if loop.settings.tokens.isEnabled, !request.sentSecret.bytes.isEmpty, loop.beginReading() {
            // An error is reported later, when the request is handled.
            notes.accessor = try? Authorizer.resolve(secret: request.sentSecret, on: loop)?.sender
            loop.replica.end()
        }
        record.load.identify(request, by: notes)
        return share
    }

    /// Counts work that was done for the request.
    func charge(steps: Int) {
        if LongWork.isLong(steps: steps) {
            loop.replica.turns.suspect = record.load.longWork(steps: steps, from: client)
        }
        if record.load.charge(steps: steps, in: loop.replica.load) { return }
        // Count the steps now, since a blocking query or a stream may not end for minutes.
        if record.timing.kind == .waiting || record.load.counts.requests == 0 {
            record.load.count(from: client, in: loop.replica.load)
        }
    }

    /// Calls `body` now if it is this client's turn. Otherwise calls `retry` when that turn comes.
    func inTurn(orLater retry: @escaping () -> Void, _ body: () -> Void) {
        guard let lane = transport.lane else { return }
        let turns = loop.replica.turns
        if turns.isSaturated, let share = shareOfRequest() { lane.share = share }
        var turn = turns.begin(at: turns.now)
        guard turns.allows(&turn, of: lane) else { return turns.wait(in: lane, resume: retry) }
        body()
        charge(steps: turns.end(turn, of: lane, at: turns.now))
    }

    // MARK: Requests

    var demand: Demand {
        guard let upload else { return phase.demand }
        return upload.takesBody ? .pieces : .nothing
    }

    func partsPaused() {
        endReading()
        if transport.hasOutput, let slot { loop.replica.hasResponded(slot) }
    }

    func receive(_ part: RequestPart) {
        switch part {
        case .head(let head): if phase.isIdle { begin(head) }
        case .body(let bytes) where upload != nil: upload?.append(bytes)
        case .end where upload != nil: upload?.end()
        case .body(let bytes):
            record.load.counts.receivedBytes += bytes.readableBytes
            if let refusal = phase.append(bytes) { refuse(refusal) }
        case .end: if let request = phase.endRequest() { dispatch(request) }
        case .malformed(let reason): refuse(reason)
        }
    }

    private func begin(_ head: RequestHead) {
        if let refusal = policy.cluster?.refusal(of: head) {
            // This does not count as an error, because every agent's first request is refused.
            send(refusal)
            return close(whileSending: true)
        }
        record.begin(head, on: loop)
        switch IncomingRequest.begin(head, matcher: loop.matcher, limits: loop.limits) {
        case .proceed(let request):
            if let response = responseBeforeBody(to: request, head: head) {
                if request.wantsContinue { return refuse(response) }
                request.respond(with: response)
            }
            phase.begin(request, at: MonotonicTime(truncating: record.timing.began))
            options = request.options
            if request.hasSnapshot { return beginUpload(of: request) }
            if request.wantsContinue { sendContinue() }
        case .refuse(let response): refuse(response)
        case .bare(let error): refuse(error)
        }
    }

    /// The response, if the head alone decides it. The body is then dropped as it arrives.
    private func responseBeforeBody(to incoming: IncomingRequest, head: RequestHead) -> Response? {
        let ofSite = policy.siteResponse(to: head, isStream: transport.isStream)
        // HTTP/1 reserves all the memory that a body of unknown length may take.
        let isLong = incoming.announcesLongBody || head.body == .chunked && !transport.isStream
        guard ofSite.map({ $0.head.status == 403 }) ?? isLong,
            var request = incoming.request, beginReading()
        else { return ofSite }
        defer { endReading() }
        guard ofSite != nil || loop.mayServe(request.endpoint) else { return nil }
        var refusal = policy.admit(&request, from: client, at: loop)
        // A follower that must first ask its leader decides after the body.
        if refusal == nil, loop.status.notServingReason == nil,
            case .respond(let denial)? = try? TokenGate.screen(request, on: loop)
        {
            refusal = denial
        }
        guard let response = ofSite ?? refusal else { return nil }
        if let log = loop.services.audit {
            RequestAudit.begin(request, from: client.name, log: log, on: loop)
                .finish(status: response.head.status)
        }
        return response
    }

    func sendContinue() { transport.sendContinue() }

    private func refuse(_ reason: MalformedRequest) {
        // The malformed bytes may be the rest of a request that was already refused.
        if phase.isClosing { return }
        switch reason {
        case .head(let error): refuse(error)
        case .body(let error): refuse(.text(500, error.text))
        }
    }

    /// Responds as Go's server does where no handler is reached, and closes.
    private func refuse(_ error: RequestHeadError) {
        phase.close()
        transport.refuse(error, with: portFields)
    }

    /// Responds and closes without reading the rest of the request.
    private func refuse(_ response: Response) {
        var response = response
        response.head.connection = .close
        loop.counts.errors += 1
        send(response)
        close(whileSending: true)
    }

    private func dispatch(_ incoming: IncomingRequest) {
        guard beginReading() else { return respond(.text(500, "state is not readable")) }
        if let endpoint = incoming.request?.endpoint, !loop.mayServe(endpoint) {
            return HeldRequest(incoming: incoming).start(on: self)
        }
        guard var request = incoming.takeRequest() else { return respond(incoming.response) }
        request.skipsACLs = !loop.settings.tokens.isEnabled
        let refusal = policy.admit(&request, from: client, at: loop)
        record.describe(request, from: client, on: loop)
        if let refusal = refusal ?? loop.services.rates.refusal(of: request, on: loop) {
            record.load.identify(request, by: RequestNotes())
            return respond(refusal)
        }
        handle(request)
    }

    private func handle(_ request: Request) {
        loop.notes = RequestNotes()
        let action = Dispatch.step(request, on: loop)
        record.load.identify(request, by: loop.notes)
        if let accessor = loop.notes.accessor {
            let use = TokenUse(accessor: accessor, address: request.client.ip)
            let now = loop.replica.clock.monotonic()
            if loop.tokenUses.isNews(use, at: now) { loop.services.tokenUses.note(use) }
        }
        perform(action)
    }

    private func perform(_ action: HandlerAction) {
        switch action {
        case .respond(let response):
            record.timing.kind = .read
            respond(response)
        case .propose(let payloads, let kind):
            guard let slot else { return }
            if case .transaction(let operations, _, _) = kind,
                ResultReservation.postpones(action, of: operations, on: self)
            {
                return
            }
            let tag = phase.awaitCommands(payloads.count, kind)
            for (offset, payload) in payloads.enumerated() {
                record.submitted(commandBytes: payload.count)
                let sender = WriteSender(share, offset == 0 ? .alone : .continuing)
                loop.replica.propose(payload, from: slot, tag: tag, sender: sender)
            }
        case .ask(let query, let options):
            guard transport.hold(query.filter) else { return }
            loop.counts.queries += 1
            record.timing.kind = .read
            guard loop.needsBarrier(for: options.consistency) else {
                return PendingQuery(query: query, options: options).start(on: self)
            }
            awaitBarrier(.query(query, options))
        case .overview: callService(.json) { $0.overview($1) }
        case .wait(let request, let consistency):
            record.timing.kind = .read
            awaitBarrier(.request(request, consistency))
        case .attempt(let action, let next):
            perform(action)
            phase.continueAfterRefusal(with: next)
        case .verify(let verification, let next): PendingLogin(next).start(verification, on: self)
        case .decode(let request): LongBody.startDecoding(of: request, on: self)
        case .operate(let request, let form):
            record.audit?.isSubmitted = true
            callService(.json) { services, reply in
                services.operate(request) { reply(form.applied(to: $0)) }
            }
        case .keyring(let call):
            record.audit?.isSubmitted = call.isChange
            callService(call.content) { $0.keyring(call, $1) }
        case .export(let isStale): BodyStreamer(for: self).startSnapshot(isStale: isStale)
        case .restore(let header): upload?.start(as: header)
        case .stream(let source): ResponseStream(on: self).start(source)
        case .respondLater(let start): start(DeferredResponse(on: self))
        case .reload: callService(.none) { $0.reload($1) }
        case .savePending: callService(.none) { $0.pending.save($1) }
        case .setToken(let kind, let secret): callService(.none) { $0.setToken(kind, secret, $1) }
        case .collect(let format):
            callService(format == .json ? .json : .prometheus) { $0.collect(format, $1) }
        }
    }

    private func callService(_ content: ResponseHead.Content, _ service: ServiceCall.Call) {
        ServiceCall().start(on: self, content: content, service)
    }

    func awaitBarrier(_ read: PendingRead) {
        guard let slot else { return }
        let now = loop.replica.clock.monotonic()
        let tag = phase.awaitBarrier(read, ledTerm: loop.standing.ledTerm, since: now)
        loop.replica.barrier(from: slot, tag: tag)
    }

    // MARK: Responses

    /// - Parameter time: when the response became ready. If it is nil, the request is measured
    ///   together with the others of the open view.
    func respond(_ response: Response, at time: PreciseTime? = nil) {
        record.finishAudit(with: response)
        var response = response
        if options.changesBody(of: response) {
            guard let formatted = format(response) else { return phase.deferResponse() }
            response = formatted
        }
        let isCutShort = lacksRestOfUpload
        work = .none
        if loop.isRetiring || isCutShort { options.connection = .close }
        options.apply(to: &response)
        if response.head.status >= 500 { loop.counts.errors += 1 }
        finishRecord(of: response, at: time)
        send(response)
        guard response.head.connection == .close else { return }
        // A client that expects no close may send more, and a reset would discard the response.
        close(whileSending: isCutShort || options.connection != .close)
    }

    /// Sends the body as it is, neither indented nor compressed.
    func respond(_ head: Response, from file: BodyFile) {
        (options.isIndented, options.acceptsGzip) = (false, false)
        finishRecord(of: head, at: loop.replica.clock.microseconds())
        BodyStreamer(for: self).start(head, from: file)
    }

    /// Formats the response. Returns nil if a worker formats it; the request then ends later.
    private func format(_ response: Response) -> Response? {
        loop.connections.serving.formatter.format(
            response,
            options: &options,
            for: share,
            workers: loop.services.workers,
            on: loop.eventLoop
        ) { [weak self] in if self?.phase.isClosing == false { self?.end(with: $0) } }
    }

    private func finishRecord(of response: Response, at time: PreciseTime?) {
        record.timing.connection = position
        record.finish(sentBytes: response.body.count, at: time, to: client, on: loop)
    }

    /// Responds to the blocking query, whose result became ready at `time`.
    func unblock(_ shared: SharedResponse, at time: PreciseTime) {
        guard let read = phase.unblock() else { return }
        let form = shared.file == nil ? sharedForm(of: shared) : nil
        // Sockets without TLS hold the same bytes, so only the first of them needs memory.
        let needsMemory = policy.isSecure || form?.isEncoded != true
        let byteCount = (form ?? shared).response.body.count
        if needsMemory, transport.awaitsRoom(forBytes: byteCount, of: self) {
            if case .query(let query, _) = read, !transport.hold(query.filter) { return }
            return phase.postpone(read)
        }
        if let file = shared.file { return respond(shared.response, from: file) }
        if let form {
            record.finishAudit(with: shared.response)
            finishRecord(of: form.response, at: time)
            transport.send(encoded: form.bytes)
        } else {
            respond(shared.response, at: time)
        }
        if transport.hasOutput, let slot { loop.replica.wantsTurnEnd(slot) }
    }

    /// The form whose bytes suit this client, or nil if the client needs its own encoding.
    private func sharedForm(of shared: SharedResponse) -> SharedResponse? {
        // The shared bytes lack the headers of the port.
        guard !transport.isStream, policy.responseHeaders.isEmpty, !loop.isRetiring,
            shared.response.head.connection == .keep
        else { return nil }
        if options.acceptsPlain { return shared }
        var withoutGzip = options
        withoutGzip.acceptsGzip = false
        guard withoutGzip.acceptsPlain, !options.omitsBody, shared.response.head.status < 500
        else { return nil }
        guard options.changesBody(of: shared.response) else { return shared }
        // A worker compresses a longer body, so its result comes later.
        guard shared.response.body.count <= ServingLimits.formattedOnLoopBytesMax else {
            return nil
        }
        return shared.compressed { format($0) }
    }

    /// Ends the current request with a response that does not come from the replica.
    func end(with response: Response) {
        phase.end(with: response, at: loop.replica.clock.microseconds())
        flush()
    }

    private var portFields: PortFields {
        ResponseEncoder.fields(of: loop, headers: policy.responseHeaders)
    }

    func send(_ response: Response) {
        let port = portFields
        guard let refusal = ResponseEncoder.refusal(of: response, on: loop) else {
            return transport.send(response, with: port)
        }
        transport.send(refusal, with: port)
    }

    func turnEnded() { transport.flush() }

    /// Closes after the last response is sent; a stream ends with its response anyway.
    /// - Parameter whileSending: the client may not have sent all of its request.
    func close(whileSending: Bool = false) {
        phase.close()
        if case .upload = work { work = .none }
        transport.close(whileSending: whileSending)
    }

    // MARK: Restores

    /// The receiver of the current request's body, if that request restores a snapshot.
    var upload: SnapshotReceiver? { if case .upload(let upload) = work { upload } else { nil } }

    var lacksRestOfUpload: Bool { upload?.isComplete == false }

    private func beginUpload(of incoming: IncomingRequest) {
        work = .upload(SnapshotReceiver(for: self, wantsContinue: incoming.wantsContinue))
        if let request = phase.endRequest() { dispatch(request) }
        endReading()
    }

    // MARK: Replica

    func completed(tag: UInt32, _ completion: Completion) {
        guard let slot else { return }
        let action = phase.completed(tag: tag, completion, at: loop.replica.deliveredAt)
        if case .ignore = action { return }
        if case .applied(let index, _) = completion { record.timing.index = index }
        if case .resume = action { loop.replica.wantsFlush(slot) }
    }

    func applied(extraSteps: Int) -> ShareID? {
        charge(steps: extraSteps)
        return share
    }

    func watchFired(_ event: ZnodeWatchEvent) {}

    func sessionEnded(_ reason: SessionEnd) {}

    /// Continues the current request, then handles any pipelined ones.
    func flush() {
        // An upload does not queue for a turn: its body may already be waiting in the lane.
        if phase.hasPassed, upload == nil { inTurn(orLater: flush, resume) } else { resume() }
        transport.resume()
        if transport.isStream || !transport.isOpen { endReading() }
    }

    private func resume() {
        switch phase.resume() {
        case .none: break
        case .respond(let response, let time): respond(response, at: time)
        case .read(let read, let ledTerm): resume(read, ledTerm)
        }
    }

    private func resume(_ read: PendingRead, _ ledTerm: UInt64?) {
        if read.consistency == .consistent {
            let waited = loop.replica.deliveredAt - record.timing.began
            loop.counts.consistentTimes.add(UInt64(max(0, waited.microseconds)))
        }
        guard beginReading() else { return respond(.text(500, "state is not readable")) }
        // Only a leader's own barrier shows that the first entry of its term is applied.
        if let ledTerm, ledTerm == loop.standing.ledTerm { loop.servingTerm = ledTerm }
        switch read {
        case .held(let incoming): dispatch(incoming)
        case .query(let query, let options):
            PendingQuery(query: query, options: options).start(on: self)
        case .decoded(let request): handle(request)
        case .continued(let next): perform(next(loop))
        case .request(var request, _):
            request.hasWaited = true
            record.audit?.identify(request, on: loop)
            handle(request)
        }
    }

    // MARK: Timeouts

    /// Closes the connection of a client that sends too slowly or does not read its response.
    func checkProgress(now: MonotonicTime) {
        guard transport.isOpen else { return }
        if phase.isAwaitingBarrier, let reason = loop.replica.status.notServingReason {
            return end(with: .unavailable(reason))
        }
        if upload?.isStalled(now: now) == true { return drop(.notSending) }
        switch phase.checkTimeout(now: now, loop.limits, by: loop.replica.turns.listening) {
        case .none: break
        case .close: return drop(.notSending)
        case .leaderTimedOut:
            record.timing = RequestTiming()
            return end(with: .leaderTimedOut)
        }
        if case .stream(let source) = work, source.awaitsEvents { return }
        let limit = loop.limits.requestMillisecondsMax
        let streamer: BodyStreamer? = if case .export(let streamer) = work { streamer } else { nil }
        let download = streamer?.memory
        let stall = transport.stall(now: now, requestMillisecondsMax: limit, download: download)
        if let stall { drop(stall == .notSending ? .notSending : .notReading) }
    }

    /// Closes without a response.
    private func drop(_ reason: HTTPPortPolicy.CloseReason) {
        logClosing(reason)
        transport.abort()
    }

    func logClosing(_ reason: HTTPPortPolicy.CloseReason) {
        let now = loop.replica.clock.monotonic()
        policy.logClosing(reason, from: client.name, now: now, loop.logger)
    }

    /// Closes a connection that is idle; otherwise it closes after its response.
    func retire() {
        if case .stream(let source) = work { source.end(because: "the server is shutting down") }
        if phase.isIdle, transport.isAtRest { close() }
    }

    /// Closes at once, even in the middle of a response.
    func abort() { transport.abort() }
}
