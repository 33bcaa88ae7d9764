import Bytes
import ConsulProtocol
import DequeModule
import Fairness
import HTTP
import HTTPServing
import LongReads
import NIOCore
import Replica
import StateMachine
import Watches

/// The blocking queries of one event loop, and the clients that wait for each.
///
/// A client waits until the result's index exceeds its own, or until its timeout. A change wakes
/// the queries that it concerns. Each is evaluated once, and encoded once for all clients that
/// accept the plain form. As in Consul since 1.12, a query keeps waiting while it still finds
/// nothing; a query of the catalog also while its result is the same. One that takes long is
/// evaluated less often; see `QueryThrottle`. Those that a turn of the loop has no steps left for
/// are evaluated in the next turns.
///
/// A query includes the rights that filter its rows. A client's token is looked up again when it,
/// a policy or a role changes, when it expires, and before the client gets a result. If the query
/// is another one by then, the wait ends with that one's result, or with a 403.
final class BlockingQueries {
    /// One query and its clients.
    private struct Entry {
        var query: StateQuery
        var waiters: [ConsulConnection] = []
        /// The result that the clients have seen; nil until the first evaluation.
        var known: QueryResult.Content?
        var running: LongEvaluation?
        /// It is evaluated again after `running`, or else in its turn in `backlog`.
        var isDue = false
    }

    private var entries: [Entry?] = []
    private var free: [BlockingQueryID] = []
    private var byQuery: [StateQuery: BlockingQueryID] = [:]
    /// The memory of the entries' filters.
    private var filtersBytes = 0
    /// All waiting clients, and the deadline of each at the same index (milliseconds).
    private var parked: [ConsulConnection] = []
    private var deadlines: [Int64] = []
    private var nextDeadline = Int64.max
    private var throttle = QueryThrottle()
    /// Queries to evaluate when they are no longer throttled.
    private var postponed: Set<BlockingQueryID> = []
    private var backlog: Deque<BlockingQueryID> = []
    private let lane = Lane(share: .server)
    private var awaitsTurn = false
    private var evaluator: Evaluator?
    private var tokens = TokenWatches()
    private var timer: Scheduled<Void>?

    var count: Int { byQuery.count }
    var waitingCount: Int { parked.count }

    /// A client's position in the tables, kept by its connection.
    struct Position {
        var query: BlockingQueryID
        var waiterIndex: Int
        var parkedIndex: Int
        var minIndex: UInt64
        /// Whether the query was evaluated since the client asked.
        var isEvaluated: Bool
        var client: QueryClient?
        /// It came after the running evaluation began, whose snapshot may be too old for it.
        var isLate: Bool
    }

    // MARK: Evaluating

    fileprivate func evaluator(on loop: ConsulLoop) -> Evaluator {
        if let evaluator { return evaluator }
        let made = Evaluator(on: loop)
        evaluator = made
        return made
    }

    /// The result for a client that may wait; nil if the query is evaluated later.
    func evaluateUnlessThrottled(_ asked: StateQuery, on loop: ConsulLoop) -> QueryResult? {
        guard let query = try? asked.authorized(on: loop) else {
            return loop.evaluator.attempt(asked, on: loop)
        }
        if throttle.end(of: query, now: loop.replica.clock.monotonic()) != nil { return nil }
        if !query.isOfOneKey, let id = byQuery[query], let entry = entries[Int(id.rawValue)],
            entry.isDue || entry.running != nil || postponed.contains(id)
        {
            return nil
        }
        return evaluate(query, on: loop)
    }

    private func evaluate(_ query: StateQuery, on loop: ConsulLoop) -> QueryResult? {
        // One key takes long only if the thread was interrupted, and locks wait for it.
        if query.isOfOneKey { return loop.evaluator.attempt(query, on: loop) }
        let clock = loop.replica.clock
        let began = clock.microseconds()
        guard let result = loop.evaluator.attempt(query, on: loop) else { return nil }
        let took = clock.microseconds() - began
        throttle.record(query, microseconds: took, now: clock.monotonic(), limits: loop.limits)
        return result
    }

    private func postpone(_ id: BlockingQueryID, until end: Int64, on loop: ConsulLoop) {
        postponed.insert(id)
        if end < nextDeadline { schedule(end, on: loop) }
    }

    // MARK: Waiting

    /// Makes a client wait for a result whose index exceeds `minIndex`.
    /// - Parameter latest: the current result, which was not new enough; nil: there is none yet.
    /// - Returns: false if there are too many queries, or the client is refused.
    func wait(
        _ connection: ConsulConnection,
        for asked: StateQuery,
        above minIndex: UInt64,
        milliseconds: Int64,
        latest: QueryResult?,
        on loop: ConsulLoop
    ) -> Bool {
        guard let query = try? asked.authorized(on: loop),
            let id = identifier(of: query, latest: latest, on: loop)
        else { return false }
        let now = loop.replica.clock.monotonic()
        let untilExpired = asked.client?.expiresAt.map { $0 - loop.replica.clock.wall() + 1 }
        let deadline = now + min(milliseconds, untilExpired ?? .max)
        if latest == nil { postpone(id, until: throttle.end(of: query, now: now) ?? now, on: loop) }
        guard var entry = removeEntry(id) else { return false }
        connection.queryPosition = Position(
            query: id,
            waiterIndex: entry.waiters.count,
            parkedIndex: parked.count,
            minIndex: minIndex,
            isEvaluated: latest != nil,
            client: asked.client,
            isLate: entry.running != nil
        )
        if let client = asked.client { tokens.add(connection, accessor: client.accessor, on: loop) }
        entry.waiters.append(connection)
        entries[Int(id.rawValue)] = entry
        parked.append(connection)
        deadlines.append(deadline)
        if deadline < nextDeadline { schedule(deadline, on: loop) }
        return true
    }

    /// The filter that a waiting client shares with all others of its query.
    func filter(of connection: ConsulConnection) -> QueryFilter? {
        connection.queryPosition.flatMap { entries[Int($0.query.rawValue)]?.query.filter }
    }

    /// Removes an entry to change it without a copy.
    private func removeEntry(_ id: BlockingQueryID) -> Entry? {
        let entry = entries[Int(id.rawValue)]
        entries[Int(id.rawValue)] = nil
        return entry
    }

    private func identifier(
        of query: StateQuery,
        latest: QueryResult?,
        on loop: ConsulLoop
    ) -> BlockingQueryID? {
        if let id = byQuery[query] { return id }
        let bytes = filtersBytes + (query.filter?.byteCount ?? 0)
        guard byQuery.count < loop.limits.queriesMax, bytes <= loop.limits.waitingFiltersBytesMax
        else { return nil }
        filtersBytes = bytes
        let id = free.popLast() ?? BlockingQueryID(rawValue: UInt32(entries.count))
        if Int(id.rawValue) == entries.count { entries.append(nil) }
        entries[Int(id.rawValue)] = Entry(query: query, known: latest?.content)
        byQuery[query] = id
        for topic in query.topics { loop.replica.topics.subscribe(id, to: topic) }
        return id
    }

    /// Removes a client that gets its response, or has gone.
    func remove(_ connection: ConsulConnection, on loop: ConsulLoop) {
        evaluator?.forget(connection)
        guard let position = connection.queryPosition else { return }
        connection.queryPosition = nil
        unpark(position.parkedIndex)
        if let client = position.client {
            tokens.remove(connection, accessor: client.accessor, on: loop)
        }
        guard var entry = removeEntry(position.query) else { return }
        if let last = entry.waiters.popLast(), last !== connection {
            entry.waiters[position.waiterIndex] = last
            last.queryPosition?.waiterIndex = position.waiterIndex
        }
        entries[Int(position.query.rawValue)] = entry
        if entry.waiters.isEmpty { forget(position.query, on: loop) }
    }

    private func unpark(_ position: Int) {
        guard let last = parked.popLast(), let deadline = deadlines.popLast() else { return }
        guard position < parked.count else { return }
        parked[position] = last
        deadlines[position] = deadline
        last.queryPosition?.parkedIndex = position
    }

    private func forget(_ id: BlockingQueryID, on loop: ConsulLoop) {
        guard let entry = removeEntry(id) else { return }
        for topic in entry.query.topics { loop.replica.topics.unsubscribe(id, from: topic) }
        byQuery[entry.query] = nil
        filtersBytes -= entry.query.filter?.byteCount ?? 0
        postponed.remove(id)
        free.append(id)
    }

    // MARK: Waking

    /// Evaluates the queries that a change concerns, and responds to their clients. The replica
    /// handle calls it once per batch, with an open snapshot.
    func wake(_ woken: [BlockingQueryID], on loop: ConsulLoop) {
        loop.refreshStatus()
        respondIfRightsChanged(tokens.clients(of: woken), on: loop)
        for id in woken { wake(id, on: loop) }
    }

    /// Ends the wait of those whose rights no longer lead to the query that they wait for.
    private func respondIfRightsChanged(_ waiters: [ConsulConnection], on loop: ConsulLoop) {
        var changed: [ConsulConnection] = []
        var confirmed: (query: BlockingQueryID, secret: ByteString)?
        for waiter in waiters {
            guard let position = waiter.queryPosition, let client = position.client else {
                continue
            }
            if let confirmed, confirmed == (position.query, client.secret) { continue }
            let current = try? query(at: position)?.authorized(on: loop)
            if let current, current == entries[Int(position.query.rawValue)]?.query {
                confirmed = (position.query, client.secret)
            } else {
                changed.append(waiter)
            }
        }
        if !changed.isEmpty { respondInSnapshot(changed, on: loop) }
    }

    /// The query as one client asked it.
    private func query(at position: Position) -> StateQuery? {
        var query = entries[Int(position.query.rawValue)]?.query
        query?.client = position.client
        return query
    }

    private func wake(_ id: BlockingQueryID, on loop: ConsulLoop) {
        guard Int(id.rawValue) < entries.count, let entry = entries[Int(id.rawValue)] else {
            return
        }
        if !postponed.isEmpty { postponed.remove(id) }
        if entry.isDue || entry.running != nil {
            entries[Int(id.rawValue)]?.isDue = true
        } else if let end = throttle.end(of: entry.query, now: loop.replica.clock.monotonic()) {
            postpone(id, until: end, on: loop)
        } else if !entry.query.isOfOneKey, loop.replica.turns.isSaturated {
            entries[Int(id.rawValue)]?.isDue = true
            backlog.append(id)
            scheduleTurn(on: loop)
        } else {
            loop.counts.evaluations += 1
            guard let result = evaluate(entry.query, on: loop) else {
                return start(entry, as: id, on: loop)
            }
            deliver(result, to: id, at: loop.replica.deliveredAt, on: loop)
        }
    }

    private func scheduleTurn(on loop: ConsulLoop) {
        guard !awaitsTurn, !backlog.isEmpty else { return }
        awaitsTurn = true
        loop.replica.turns.wait(in: lane) { [weak loop] in
            if let loop { loop.queries.takeTurn(on: loop) }
        }
    }

    private func takeTurn(on loop: ConsulLoop) {
        awaitsTurn = false
        guard !backlog.isEmpty, loop.beginReading() else { return }
        defer { loop.replica.end() }
        let turns = loop.replica.turns
        var turn = turns.begin(at: turns.now)
        defer { turns.end(turn, of: lane, at: turns.now) }
        while turns.allowsByClock(&turn, of: lane), let id = backlog.popFirst() {
            wakeIfDue(id, on: loop)
        }
        scheduleTurn(on: loop)
    }

    private func wakeIfDue(_ id: BlockingQueryID, on loop: ConsulLoop) {
        guard entries[Int(id.rawValue)]?.isDue == true else { return }
        entries[Int(id.rawValue)]?.isDue = false
        wake(id, on: loop)
    }

    private func start(_ entry: Entry, as id: BlockingQueryID, on loop: ConsulLoop) {
        let running = LongEvaluation(of: entry.query, for: entry.waiters) { outcome, loop in
            loop.queries.finish(id, with: outcome, on: loop)
        }
        entries[Int(id.rawValue)]?.running = running
        running.start(on: loop)
    }

    private func finish(
        _ id: BlockingQueryID,
        with outcome: LongEvaluation.Outcome,
        on loop: ConsulLoop
    ) {
        guard let entry = entries[Int(id.rawValue)] else { return }
        let (now, time) = (loop.replica.clock.monotonic(), loop.replica.clock.microseconds())
        let status = outcome.result.response.head.status
        if status >= 500 {
            let shared = SharedResponse(outcome.result.response, loop)
            for waiter in entry.waiters { remove(waiter, on: loop) }
            for waiter in entry.waiters { waiter.unblock(shared, at: time) }
            return
        }
        // By its steps, since its time includes the wait for a worker.
        let took = Int64(outcome.steps / FairnessLimits.stepsPerMicrosecond)
        throttle.record(entry.query, microseconds: took, now: now, limits: loop.limits)
        if status == 429 {
            postpone(id, until: now + loop.limits.throttleMillisecondsMax, on: loop)
            entries[Int(id.rawValue)]?.isDue = false
        } else {
            deliver(outcome.result, to: id, at: time, on: loop)
        }
        // The number is another query's if all clients have gone.
        guard let left = entries[Int(id.rawValue)], left.running === entry.running else { return }
        for waiter in left.waiters { waiter.queryPosition?.isLate = false }
        entries[Int(id.rawValue)]?.running = nil
        wakeIfDue(id, on: loop)
    }

    /// Responds to the clients to whom a result is new.
    /// - Parameter time: when it was there, in microseconds.
    private func deliver(
        _ evaluation: QueryResult,
        to id: BlockingQueryID,
        at time: Int64,
        on loop: ConsulLoop
    ) {
        guard let entry = entries[Int(id.rawValue)] else { return }
        let content = evaluation.content
        let isSame = entry.known.map { content.isKnown(from: $0) } ?? false
        let restored = loop.replica.restores.index
        entries[Int(id.rawValue)]?.known = content
        var ready = entry.waiters.filter { waiter in
            if waiter.queryPosition?.isLate == true { return false }
            // As in Consul, a restore ends every wait.
            let isBefore = waiter.queryPosition.map { $0.minIndex < restored } ?? false
            return isBefore || isNew(evaluation, isSame: isSame, to: waiter)
        }
        // The snapshot may be ahead of the changes that were delivered.
        respondIfRightsChanged(ready, on: loop)
        ready.removeAll { $0.queryPosition == nil }
        guard !ready.isEmpty else { return }
        let shared = SharedResponse(evaluation.response, loop)
        for waiter in ready { remove(waiter, on: loop) }
        loop.replica.counts.answeredQueries &+= UInt64(ready.count)
        for waiter in ready { waiter.unblock(shared, at: time) }
    }

    /// Whether a client gets this result. Otherwise it counts as seen by the client.
    /// - Parameter isSame: it equals the one before, whatever its index.
    private func isNew(_ result: QueryResult, isSame: Bool, to waiter: ConsulConnection) -> Bool {
        guard var position = waiter.queryPosition else { return false }
        if result.response.head.status >= 500 { return true }
        if result.index > position.minIndex, !(isSame && position.isEvaluated) { return true }
        position.minIndex = max(position.minIndex, result.index)
        position.isEvaluated = true
        waiter.queryPosition = position
        return false
    }

    // MARK: Time

    private func schedule(_ deadline: Int64, on loop: ConsulLoop) {
        timer?.cancel()
        nextDeadline = deadline
        let delay = max(0, deadline - loop.replica.clock.monotonic())
        let eventLoop = loop.eventLoop.assumeIsolated()
        timer = eventLoop.scheduleTask(in: .milliseconds(delay)) { [weak self, weak loop] in
            guard let self, let loop else { return }
            timeOut(on: loop)
        }
    }

    /// Responds to clients whose timeout has passed, with the current result, and evaluates the
    /// queries that are no longer throttled.
    private func timeOut(on loop: ConsulLoop) {
        timer = nil
        nextDeadline = .max
        let now = loop.replica.clock.monotonic()
        var due: [ConsulConnection] = []
        var earliest = Int64.max
        for position in deadlines.indices {
            if deadlines[position] <= now {
                due.append(parked[position])
            } else {
                earliest = min(earliest, deadlines[position])
            }
        }
        if earliest != .max { schedule(earliest, on: loop) }
        if !due.isEmpty { respond(due, on: loop) }
        guard !postponed.isEmpty, loop.beginReading() else { return }
        defer { loop.replica.end() }
        wake(postponed.sorted(), on: loop)
    }

    /// Responds to all clients with the current result.
    func respondToAll(on loop: ConsulLoop) {
        if !parked.isEmpty { respond(parked, on: loop) }
    }

    private func respond(_ due: [ConsulConnection], on loop: ConsulLoop) {
        guard loop.beginReading() else { return }
        defer { loop.replica.end() }
        loop.refreshStatus()
        respondInSnapshot(due, on: loop)
    }

    private func respondInSnapshot(_ due: [ConsulConnection], on loop: ConsulLoop) {
        let time = loop.replica.clock.microseconds()
        var shared: [StateQuery: SharedResponse] = [:]
        // In the order of their first clients, so that a simulation repeats.
        var long: [(asked: StateQuery, clients: [ConsulConnection])] = []
        var places: [StateQuery: Int] = [:]
        for waiter in due {
            // Opening the snapshot may have delivered a change that answered it.
            guard let asked = waiter.queryPosition.flatMap(self.query(at:)) else { continue }
            // Evaluating a query that is not authorized gives the refusal.
            let query = (try? asked.authorized(on: loop)) ?? asked
            let response =
                shared[query]
                ?? loop.evaluator.attempt(query, on: loop).map { SharedResponse($0.response, loop) }
            shared[query] = response
            remove(waiter, on: loop)
            if let response {
                waiter.unblock(response, at: time)
            } else if let place = places[asked] {
                long[place].clients.append(waiter)
            } else {
                places[asked] = long.count
                long.append((asked, [waiter]))
            }
        }
        for (asked, clients) in long {
            loop.evaluator.evaluateLater(asked, for: clients, on: loop) { response, client in
                client.unblock(response, at: client.loop.replica.clock.microseconds())
            }
        }
    }

    func stop() {
        backlog = []
        timer?.cancel()
        timer = nil
    }
}

extension ConsulLoop {
    var evaluator: Evaluator { queries.evaluator(on: self) }
}

/// A response for many clients, encoded once for those that accept the plain form.
final class SharedResponse {
    let response: Response
    private let loop: ConsulLoop
    private var encoded: ByteBuffer?

    init(_ response: Response, _ loop: ConsulLoop) {
        self.response = response
        self.loop = loop
    }

    /// Head and body for HTTP/1.1, keep-alive, not compressed.
    var plain: ByteBuffer {
        if let encoded { return encoded }
        var buffer = ByteBuffer()
        ResponseEncoder.encode(response, on: loop, into: &buffer)
        encoded = buffer
        return buffer
    }
}
