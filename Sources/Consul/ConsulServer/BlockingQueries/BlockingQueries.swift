import Bytes
import Clocks
import ConsulProtocol
import Fairness
import HTTP
import HTTPServing
import Listeners
import NIOCore
import Platform
import Replica
import StateMachine
import Watches

/// The blocking queries of one event loop, and the clients that wait for each.
///
/// A client waits until the result's index exceeds its own, or until its timeout. A change wakes
/// the queries that it concerns. Each is evaluated once, and encoded once for all clients that
/// accept the same form. As in Consul since 1.12, a query keeps waiting while it finds nothing.
/// Some queries also wait while their body is unchanged (`StateQuery.isComparedByBody`). A slow
/// query is evaluated less often; see `Evaluator.pause`.
///
/// Before each evaluation a query waits for the barrier that a new read would wait for. This class
/// calls no connection and opens no view: its events return `QueryDelivery`s.
///
/// A query includes the rights that filter its rows. A client's token is looked up again when it or
/// one of its policies or roles changes, when it expires, and before the client gets a result. If
/// the relevant rights have changed, the wait ends with a result under the new rights, or with a
/// 403. A crowd of tokens is looked up in turns; see `CrowdPortion`.
final class BlockingQueries {
    typealias Ticket = QueryWaiters.Ticket

    /// An evaluation or the end of some waits, held until a barrier passes. IDs and tickets are
    /// reused, so each has a serial number.
    enum Unconfirmed {
        case evaluation(BlockingQueryID, serial: Int)
        case end([Ticket], serial: Int)
    }

    private var entries: [QueryEntry?] = []
    private var free: [BlockingQueryID] = []
    private var byQuery: [StateQuery: BlockingQueryID] = [:]
    /// The memory of the entries' filters.
    private var filtersBytes = 0
    private var waiters = QueryWaiters()
    private var tokens = TokenWatches()
    /// The paused entries, so that the timer need not scan all entries.
    private var paused: Set<BlockingQueryID> = []
    private let backlog = QueryBacklog()
    /// How many queries the events that were delivered at this time have woken.
    private var woken = (at: PreciseTime.zero, count: 0)
    private var chargeCount = 0
    private var evaluator: Evaluator?
    private var timer: Scheduled<Void>?
    private var nextDeadline = MonotonicTime.max
    private var lastSerial = 0
    /// The number of queries that do not accept stale data.
    private var freshCount = 0
    /// The number of queries with each `?max_stale`.
    private var staleLimits: [Milliseconds: Int] = [:]
    /// What the current event has decided so far.
    private var deliveries: [QueryDelivery] = []

    var count: Int { byQuery.count }
    var waitingCount: Int { waiters.count }

    /// Whether a query does not accept the server's state as it is.
    func hasFreshQueries(on loop: ConsulLoop) -> Bool {
        freshCount > 0 || staleLimits.keys.contains { !loop.mayServeStale(within: $0) }
    }

    private func takeDeliveries() -> [QueryDelivery] { exchange(&deliveries, with: []) }

    // MARK: Evaluating

    fileprivate func evaluator(on loop: ConsulLoop) -> Evaluator {
        if let evaluator { return evaluator }
        let made = Evaluator(on: loop)
        evaluator = made
        return made
    }

    /// The result for a client that may wait; nil if the authorized query is evaluated later.
    func evaluateUnlessThrottled(_ query: StateQuery, on loop: ConsulLoop) -> QueryResult? {
        let (evaluator, clock) = (loop.evaluator, loop.replica.clock)
        if query.isOfOneKey { return evaluator.attempt(query, on: loop) }
        guard evaluator.pauseEnd(of: query, on: loop) == nil else { return nil }
        switch byQuery[query].flatMap({ entries[$0.place]?.state }) {
        case .paused, .queued, .running: return nil
        case .current, .confirming, nil: break
        }
        let began = clock.microseconds()
        guard let result = evaluator.attempt(query, on: loop) else { return nil }
        let steps =
            Int((clock.microseconds() - began).microseconds) * FairnessLimits.stepsPerMicrosecond
        evaluator.pause(query, afterSteps: steps, on: loop)
        return result
    }

    // MARK: Waiting

    /// Makes a client wait for a result whose index exceeds `minIndex`.
    /// - Parameters:
    ///   - query: the query as it is authorized for `client`.
    ///   - latest: the mark of the current result, which was not new enough; nil if it is unknown.
    /// - Returns: nil if there are too many queries.
    func wait(
        _ connection: ConsulConnection,
        for query: StateQuery,
        as client: QueryClient?,
        above minIndex: UInt64,
        milliseconds: Milliseconds,
        latest: ResultMark?,
        on loop: ConsulLoop
    ) -> Ticket? {
        let share = connection.share
        guard let id = byQuery[query] ?? insert(query, of: share, latest: latest, on: loop)
        else { return nil }
        let now = loop.replica.clock.monotonic()
        let untilExpired = client?.expiresAt.map { $0 - loop.replica.clock.wall() + 1 }
        let deadline = now + min(milliseconds, untilExpired ?? .max)
        var (isLate, hasKnownResult) = (false, false)
        switch entries[id.place]?.state {
        case .current where latest == nil:
            pause(id, until: loop.evaluator.pauseEnd(of: query, on: loop) ?? now, on: loop)
        case .running(let evaluation, _):
            entries[id.place]?.state = .running(evaluation, isOutdated: true)
            isLate = true
        case .current: hasKnownResult = latest?.index == minIndex
        case .paused, .confirming, .queued, nil: break
        }
        let waiter = QueryWaiters.Waiter(
            connection: connection,
            query: id,
            client: client,
            position: entries[id.place]?.waiters.count ?? 0,
            minIndex: minIndex,
            hasKnownResult: hasKnownResult,
            isLate: isLate
        )
        let ticket = waiters.insert(waiter, deadline: deadline)
        entries[id.place]?.waiters.append(ticket)
        join(share, to: id, on: loop)
        if let client { tokens.add(ticket, accessor: client.accessor, on: loop) }
        schedule(deadline, on: loop)
        return ticket
    }

    private func join(_ share: ShareID, to id: BlockingQueryID, on loop: ConsulLoop) {
        guard let before = entries[id.place]?.share else { return }
        let joined = before.joined(with: share)
        if joined == before { return }
        entries[id.place]?.share = joined
        if case .queued = entries[id.place]?.state {
            backlog.append(.evaluation(id), to: joined, on: loop)
        }
    }

    /// The filter that a waiting client shares with all others of its query.
    func filter(of ticket: Ticket) -> QueryFilter? {
        waiters[ticket].flatMap { entries[$0.query.place]?.query.filter }
    }

    private func insert(
        _ query: StateQuery,
        of share: ShareID,
        latest: ResultMark?,
        on loop: ConsulLoop
    ) -> BlockingQueryID? {
        let bytes = filtersBytes + (query.filter?.byteCount ?? 0)
        guard byQuery.count < loop.limits.queriesMax, bytes <= loop.limits.waitingFiltersBytesMax,
            query.filter == nil || IdleMemory.process.allows(bytes, in: .filters)
        else { return nil }
        filtersBytes = bytes
        let id = free.popLast() ?? BlockingQueryID(rawValue: UInt32(entries.count))
        if id.place == entries.count { entries.append(nil) }
        entries[id.place] = QueryEntry(query, share: share, known: latest?.content)
        byQuery[query] = id
        if query.consistency != .stale { freshCount += 1 }
        if let limit = query.staleMillisecondsMax { staleLimits[limit, default: 0] += 1 }
        for topic in query.topics { loop.replica.topics.subscribe(id, to: topic) }
        entries[id.place]?.ownRights?.renew(for: id, on: loop)
        return id
    }

    /// Removes a client that has gone.
    /// - Parameter ticket: the ticket of the client's last wait, which may have ended.
    func remove(_ connection: ConsulConnection, ticket: Ticket?, on loop: ConsulLoop) {
        evaluator?.forget(connection)
        if let ticket, waiters[ticket]?.connection === connection { _ = remove(ticket, on: loop) }
    }

    private func remove(_ ticket: Ticket, on loop: ConsulLoop) -> ConsulConnection? {
        guard let waiter = waiters.remove(ticket) else { return nil }
        if let client = waiter.client { tokens.remove(ticket, accessor: client.accessor, on: loop) }
        let place = waiter.query.place
        if let last = entries[place]?.waiters.popLast(), last != ticket {
            entries[place]?.waiters[waiter.position] = last
            waiters[last]?.position = waiter.position
        } else if waiter.position == 0 {
            forget(waiter.query, on: loop)
        }
        return waiter.connection
    }

    private func forget(_ id: BlockingQueryID, on loop: ConsulLoop) {
        guard let entry = entries[id.place].take() else { return }
        for topic in entry.query.topics { loop.replica.topics.unsubscribe(id, from: topic) }
        entry.ownRights?.cancel(for: id, on: loop)
        byQuery[entry.query] = nil
        if entry.query.consistency != .stale { freshCount -= 1 }
        if let limit = entry.query.staleMillisecondsMax, let count = staleLimits[limit] {
            staleLimits[limit] = count > 1 ? count - 1 : nil
        }
        filtersBytes -= entry.query.filter?.byteCount ?? 0
        if case .paused = entry.state { paused.remove(id) }
        free.append(id)
    }

    // MARK: Waking

    /// Handles a change that concerns the query. Like the other events, it needs an open view.
    func wake(_ id: BlockingQueryID, on loop: ConsulLoop) -> [QueryDelivery] {
        if id.place < entries.count { refresh(id, on: loop) }
        return takeDeliveries()
    }

    private func refresh(_ id: BlockingQueryID, on loop: ConsulLoop) {
        switch entries[id.place]?.state {
        case .current:
            guard needsBarrier(id, on: loop) else { return evaluateInTurn(id, on: loop) }
            lastSerial += 1
            entries[id.place]?.state = .confirming(serial: lastSerial)
            deliveries.append(.confirm(.evaluation(id, serial: lastSerial)))
        case .running(let evaluation, _):
            entries[id.place]?.state = .running(evaluation, isOutdated: true)
        case .paused, .confirming, .queued, nil: break
        }
    }

    /// A server that is not serving sends its error without a barrier.
    private func needsBarrier(_ id: BlockingQueryID, on loop: ConsulLoop) -> Bool {
        guard loop.standing.notServingReason == nil else { return false }
        let consistency = entries[id.place].map { loop.consistency(of: $0.query) }
        return loop.needsBarrier(for: consistency ?? .stale)
    }

    /// Continues an item whose barrier has passed.
    func resume(_ item: Unconfirmed, on loop: ConsulLoop) -> [QueryDelivery] {
        switch item {
        case .evaluation(let id, let serial):
            guard case .confirming(serial)? = entries[id.place]?.state else { break }
            entries[id.place]?.state = .current
            evaluateInTurn(id, on: loop)
        case .end(let tickets, let serial):
            inTurns(.end, tickets.filter { waiters[$0]?.endSerial == serial }, on: loop)
        }
        return takeDeliveries()
    }

    private func evaluateInTurn(_ id: BlockingQueryID, on loop: ConsulLoop) {
        if woken.at != loop.replica.deliveredAt { woken = (loop.replica.deliveredAt, 0) }
        woken.count += 1
        if woken.count <= ConsulLimits.wokenQueriesMax { return evaluateOrQueue(id, on: loop) }
        // In all their shares' lanes at once, they would make one round of the loop too long.
        entries[id.place]?.state = .queued
        backlog.append(.wake(id), to: .server, on: loop)
    }

    private func evaluateOrQueue(_ id: BlockingQueryID, on loop: ConsulLoop) {
        guard loop.replica.turns.isSaturated, entries[id.place]?.query.isOfOneKey == false,
            let share = entries[id.place]?.share
        else { return evaluate(id, on: loop) }
        entries[id.place]?.state = .queued
        backlog.append(.evaluation(id), to: share, on: loop)
    }

    /// Does an item of the backlog. A query that has left that share's lane is not evaluated.
    func takeTurn(_ item: QueryBacklog.Item, of share: ShareID, on loop: ConsulLoop)
        -> [QueryDelivery]
    {
        switch item {
        case .evaluation(let id):
            guard case .queued = entries[id.place]?.state, entries[id.place]?.share == share else {
                return []
            }
            entries[id.place]?.state = .current
            evaluate(id, on: loop)
        case .wake(let id):
            guard case .queued = entries[id.place]?.state else { return [] }
            entries[id.place]?.state = .current
            evaluateOrQueue(id, on: loop)
        case .portion(let portion): perform(portion.job, for: waiters.resume(portion), on: loop)
        }
        return takeDeliveries()
    }

    private func evaluate(_ id: BlockingQueryID, on loop: ConsulLoop) {
        guard let query = entries[id.place]?.query else { return }
        entries[id.place]?.ownRights?.renew(for: id, on: loop)
        let result: QueryResult?
        if query.isOfOneKey {
            // A read of one key is never throttled: it is cheap, and locks depend on it.
            result = loop.evaluator.attempt(query, on: loop)
        } else if let end = loop.evaluator.pauseEnd(of: query, on: loop) {
            return pause(id, until: end, on: loop)
        } else {
            let steps: Int
            (result, steps) = loop.measuredAttempt(query)
            charge(steps: steps, to: id)
            if result != nil { loop.evaluator.pause(query, afterSteps: steps, on: loop) }
        }
        loop.counts.evaluations += 1
        guard let result else { return start(id) }
        deliver(result, to: id, at: loop.replica.deliveredAt, on: loop)
    }

    /// Splits an evaluation's cost among the query's clients, or a rotating subset of them.
    private func charge(steps: Int, to id: BlockingQueryID) {
        guard let tickets = entries[id.place]?.waiters else { return }
        let count = min(tickets.count, ConsulLimits.chargedWaitersMax)
        for number in chargeCount..<chargeCount + count {
            guard let client = waiters[tickets[number % tickets.count]]?.connection else {
                continue
            }
            deliveries.append(.charge(steps: steps / count, to: client))
        }
        chargeCount += count
    }

    private func start(_ id: BlockingQueryID) {
        guard let entry = entries[id.place] else { return }
        let evaluation = LongEvaluation(of: entry.query, for: entry.share) { outcome, loop in
            loop.perform(loop.queries.finish(id, with: outcome, on: loop))
            loop.beginQueryBarrier()
        }
        entries[id.place]?.state = .running(evaluation, isOutdated: false)
        deliveries.append(.start(evaluation))
    }

    private func finish(
        _ id: BlockingQueryID,
        with outcome: LongEvaluation.Outcome,
        on loop: ConsulLoop
    ) -> [QueryDelivery] {
        guard let entry = entries[id.place], case .running(_, let isOutdated) = entry.state else {
            return []
        }
        let clock = loop.replica.clock
        entries[id.place]?.state = .current
        charge(steps: outcome.steps, to: id)
        if outcome.result.response.head.status == 429 {
            for ticket in entry.waiters { waiters[ticket]?.isLate = false }
            let end = clock.monotonic() + loop.limits.throttleMillisecondsMax
            pause(id, until: end, on: loop)
            return takeDeliveries()
        }
        // Base the pause on the steps, because the elapsed time includes waiting for a worker.
        loop.evaluator.pause(entry.query, afterSteps: outcome.steps, onWorker: true, on: loop)
        deliver(outcome.result, to: id, at: clock.microseconds(), on: loop)
        if isOutdated, outcome.result.response.head.status < 500 { refresh(id, on: loop) }
        return takeDeliveries()
    }

    /// Responds to the clients for whom the result is new. A view must be open, except for a 500.
    /// - Parameter time: when the result became ready, in microseconds.
    private func deliver(
        _ result: QueryResult,
        to id: BlockingQueryID,
        at time: PreciseTime,
        on loop: ConsulLoop
    ) {
        guard let all = entries[id.place]?.waiters else { return }
        if result.response.head.status >= 500 {
            return send(SharedResponse(result, loop), to: all, at: time, on: loop)
        }
        let (content, restored) = (result.content, loop.replica.restores.queryIndexMin)
        let isSame = entries[id.place]?.known.map { content.isKnown(from: $0) } ?? false
        entries[id.place]?.known = content
        let ready = all.filter {
            waiters[$0]?.takes(index: result.index, isSame: isSame, restored: restored) == true
        }
        if !ready.isEmpty {
            inTurns(.send(SharedResponse(result, loop), at: time), ready, on: loop)
        }
    }

    private func send(
        _ response: SharedResponse,
        to tickets: [Ticket],
        at time: PreciseTime,
        on loop: ConsulLoop
    ) {
        let connections = tickets.compactMap { remove($0, on: loop) }
        loop.replica.counts.answeredQueries &+= UInt64(connections.count)
        deliveries.append(.response(response, to: connections, at: time))
    }

    // MARK: Rights

    /// Ends the waits of clients whose rights a batch of changes has altered.
    func checkRights(after woken: [BlockingQueryID], on loop: ConsulLoop) -> [QueryDelivery] {
        let concerned = tokens.takeClients(of: woken).filter { waiters[$0]?.awaitsCheck == false }
        inTurns(.check, concerned, on: loop)
        return takeDeliveries()
    }

    /// Does the job for the first portion of the clients, and leaves the others to later turns.
    private func inTurns(_ job: CrowdPortion.Job, _ tickets: [Ticket], on loop: ConsulLoop) {
        if tickets.isEmpty { return }
        let (first, later) = waiters.split(tickets, for: job)
        for portion in later { backlog.append(.portion(portion), to: .server, on: loop) }
        perform(job, for: first, on: loop)
    }

    private func perform(_ job: CrowdPortion.Job, for tickets: [Ticket], on loop: ConsulLoop) {
        var kept = tickets
        switch job {
        case .check:
            for ticket in tickets {
                if let client = waiters[ticket]?.client { tokens.renew(client.accessor, on: loop) }
            }
            end(takeWithChangedRights(from: &kept, on: loop), on: loop)
        case .send(let response, let time):
            // The view may show ACL changes for which these clients have not been checked yet.
            end(takeWithChangedRights(from: &kept, on: loop), on: loop)
            send(response, to: kept, at: time, on: loop)
        case .end: respond(to: tickets, on: loop)
        }
    }

    /// Removes and returns the clients whose rights to their query have changed.
    private func takeWithChangedRights(from tickets: inout [Ticket], on loop: ConsulLoop)
        -> [Ticket]
    {
        var changed: [Ticket] = []
        var confirmed: (query: BlockingQueryID, secret: ByteString)?
        tickets.removeAll { ticket in
            guard let secret = waiters[ticket]?.client?.secret, let id = waiters[ticket]?.query
            else { return false }
            if let confirmed, confirmed == (id, secret) { return false }
            loop.replica.turns.spend(steps: ConsulLimits.stepsPerRightsCheck)
            let current = try? query(of: ticket)?.authorized(on: loop)
            guard let current, current == entries[id.place]?.query else {
                changed.append(ticket)
                return true
            }
            confirmed = (id, secret)
            return false
        }
        return changed
    }

    /// The query as one client asked it.
    private func query(of ticket: Ticket) -> StateQuery? {
        guard let waiter = waiters[ticket] else { return nil }
        var query = entries[waiter.query.place]?.query
        query?.client = waiter.client
        return query
    }

    // MARK: Time

    private func pause(_ id: BlockingQueryID, until end: MonotonicTime, on loop: ConsulLoop) {
        entries[id.place]?.state = .paused(until: end)
        paused.insert(id)
        schedule(end, on: loop)
    }

    private func schedule(_ deadline: MonotonicTime, on loop: ConsulLoop) {
        guard deadline < nextDeadline else { return }
        timer?.cancel()
        nextDeadline = deadline
        let delay = max(0, deadline - loop.replica.clock.monotonic())
        let eventLoop = loop.eventLoop.assumeIsolated()
        timer = eventLoop.scheduleTask(in: TimeAmount(delay)) { [weak loop] in
            loop?.timeOutQueries()
        }
    }

    /// Sets the timer again, because the state was not readable when it fired.
    func postponeTimeouts(on loop: ConsulLoop) {
        (timer, nextDeadline) = (nil, .max)
        schedule(loop.replica.clock.monotonic() + ConsulLimits.sweepMilliseconds, on: loop)
    }

    /// Ends the waits whose timeout has passed, and evaluates the queries whose pause is over.
    func timeOut(on loop: ConsulLoop) -> [QueryDelivery] {
        (timer, nextDeadline) = (nil, .max)
        let now = loop.replica.clock.monotonic()
        let due = waiters.due(at: now)
        schedule(due.next, on: loop)
        end(due.tickets, on: loop)
        for id in paused.sorted() {
            guard case .paused(let end) = entries[id.place]?.state else { continue }
            if end > now {
                schedule(end, on: loop)
            } else {
                paused.remove(id)
                entries[id.place]?.state = .current
                refresh(id, on: loop)
            }
        }
        return takeDeliveries()
    }

    // MARK: Ending

    func endAll(on loop: ConsulLoop) -> [QueryDelivery] {
        end(waiters.all, on: loop)
        return takeDeliveries()
    }

    /// Gives an error to all clients that do not accept the server's state, or wait for a barrier
    /// since they did not. It needs no view.
    func failFreshQueries(with error: Response, on loop: ConsulLoop) -> [QueryDelivery] {
        let tickets = entries.flatMap { entry -> [Ticket] in
            guard let entry else { return [] }
            if case .confirming = entry.state { return entry.waiters }
            guard loop.consistency(of: entry.query) == .stale else { return entry.waiters }
            return entry.waiters.filter { waiters[$0]?.endSerial != 0 }
        }
        let clients = tickets.compactMap { remove($0, on: loop) }
        let shared = SharedResponse(QueryResult(refusal: error), loop)
        return [.response(shared, to: clients, at: loop.replica.clock.microseconds())]
    }

    /// Gives the clients what a new read would get, whatever its index.
    private func end(_ tickets: [Ticket], on loop: ConsulLoop) {
        if tickets.isEmpty { return }
        lastSerial += 1
        var (unconfirmed, due): ([Ticket], [Ticket]) = ([], [])
        for ticket in tickets {
            guard let id = waiters[ticket]?.query else { continue }
            let waits = needsBarrier(id, on: loop)
            guard !waits || waiters[ticket]?.endSerial == 0 else { continue }
            waiters[ticket]?.endSerial = lastSerial
            if waits { unconfirmed.append(ticket) } else { due.append(ticket) }
        }
        if !unconfirmed.isEmpty {
            deliveries.append(.confirm(.end(unconfirmed, serial: lastSerial)))
        }
        inTurns(.end, due, on: loop)
    }

    /// Responds with the results of the open view.
    private func respond(to due: [Ticket], on loop: ConsulLoop) {
        let time = loop.replica.clock.microseconds()
        var shared: [StateQuery: SharedResponse] = [:]
        // An array keeps the order deterministic, so that a simulation can be repeated.
        var long: [(asked: StateQuery, clients: [ConsulConnection])] = []
        var places: [StateQuery: Int] = [:]
        for ticket in due {
            guard let asked = query(of: ticket), let waiter = remove(ticket, on: loop) else {
                continue
            }
            // Evaluating a query that is not authorized gives the refusal.
            let query = (try? asked.authorized(on: loop)) ?? asked
            var response = shared[query]
            if response == nil, places[asked] == nil {
                let (result, steps) = loop.measuredAttempt(query)
                deliveries.append(.charge(steps: steps, to: waiter))
                response = result.map { SharedResponse($0, loop) }
                shared[query] = response
            }
            if let response {
                deliveries.append(.response(response, to: [waiter], at: time))
            } else if let place = places[asked] {
                long[place].clients.append(waiter)
            } else {
                places[asked] = long.count
                long.append((asked, [waiter]))
            }
        }
        for (asked, clients) in long { deliveries.append(.longResponse(asked, to: clients)) }
    }

    func stop() {
        backlog.removeAll()
        timer?.cancel()
        timer = nil
    }
}

extension BlockingQueryID {
    fileprivate var place: Int { Int(rawValue) }
}

extension ConsulLoop {
    var evaluator: Evaluator { queries.evaluator(on: self) }
}
