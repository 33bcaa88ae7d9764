import Bytes
import Commands
import DNSProtocol
import DequeModule
package import Logging
package import NIOCore
package import Replica
package import ServerMetrics
import StateMachine

/// Consul's DNS interface. A query is answered at once from this node's state, also without a
/// leader, unless Consul's `allow_stale` is off: then it waits in `LeaderConfirmation`. Names of
/// other zones are left to recursors, if there are any.
///
/// It must never write, or block the event loop.
///
/// Map: `DNSLoop` is shared by the handlers of one event loop, and used on that loop only;
/// `Zone` and `Subject` say what a name means, `Resolver` makes the records, `Instance` reads the
/// catalog, `CatalogCache` caches it; `Recursors` asks other servers, each by a `RecursorExchange`
/// over a `RecursorSocket`, and `Forwarder` does so for an agent; `RecursorLookup` finds their
/// addresses; `DatagramHandler` and `StreamConnection` are the channel handlers; `DNSSettings` is
/// the configuration.
package final class DNSLoop {
    private let replica: ReplicaHandle
    let settings: DNSSettings
    let eventLoop: any EventLoop
    private let logger: Logger
    private let random: () -> UInt64
    package private(set) var counts = DNSCounts()
    private let cache: CatalogCache
    /// Nil if there are none.
    private let recursors: Recursors?
    /// Nil if stale responses are allowed.
    private let confirmation: LeaderConfirmation?
    /// Connections with queries that wait for their turn.
    private var waiting: Deque<StreamConnection> = []
    private var turn: Scheduled<Void>?
    private var streams: [ObjectIdentifier: StreamConnection] = [:]

    /// - Parameters:
    ///   - random: for the order of instances, and for IDs of queries to recursors.
    ///   - connect: opens sockets to recursors.
    package init(
        port: ReplicaHandle,
        eventLoop: any EventLoop,
        settings: DNSSettings,
        logger: Logger,
        random: @escaping () -> UInt64,
        connect: @escaping Recursors.Connect
    ) {
        self.replica = port
        self.eventLoop = eventLoop
        self.settings = settings
        self.logger = logger
        self.random = random
        cache = CatalogCache(settings, now: port.clock.microseconds)
        confirmation =
            settings.allowsStale
            ? nil : LeaderConfirmation(replica: port, eventLoop: eventLoop, limits: settings.limits)
        recursors =
            settings.recursors.addresses.isEmpty
            ? nil : Recursors(settings, eventLoop, logger, random: random, connect: connect)
    }

    package enum Transport: Sendable {
        case datagram
        case stream
    }

    /// The response to a message.
    enum Answer {
        /// None is sent.
        case nothing
        case ready([UInt8])
        /// `complete` waits for it.
        case pending(Wait)
    }

    /// What a response waits for.
    enum Wait {
        case recursors(PendingResponse)
        case leader(LeaderConfirmation, Query, Transport)
    }

    func answer(_ message: RawSpan, by transport: Transport) -> Answer {
        switch Query.read(message) {
        case .silence: return .nothing
        case .refusal(let bytes, let code):
            counts.add(code)
            return .ready(bytes)
        case .query(let query):
            guard let confirmation, readsCatalog(query) else { return answer(query, by: transport) }
            guard confirmation.hasRoom else { return .ready(failure(of: query, by: transport)) }
            return .pending(.leader(confirmation, query, transport))
        }
    }

    private func readsCatalog(_ query: Query) -> Bool {
        if case .foreign = Zone(of: query.name, settings) { false } else { true }
    }

    private func failure(of query: Query, by transport: Transport) -> [UInt8] {
        var response = Response.failure
        response.offersRecursion = recursors != nil
        counts.add(response.code)
        return response.message(to: query, by: transport, settings)
    }

    private func answer(_ query: Query, by transport: Transport) -> Answer {
        let zone = Zone(of: query.name, settings)
        // Recursors are also asked while this node does not serve: it needs no state for that.
        if case .foreign = zone, query.isForwardable,
            let pending = pending(query, by: transport, .query, Response())
        {
            return .pending(.recursors(pending))
        }
        let began = replica.clock.microseconds()
        let answersMax =
            switch transport {
            case .datagram: settings.datagram.answersMax(for: query)
            case .stream: Response.streamAnswersMax(for: query)
            }
        let found = lookUp(query, zone, answersMax)
        var response = found.response
        response.offersRecursion = recursors != nil
        response.isCompressed = settings.isCompressed
        if let pending = pending(query, by: transport, found.recursion, response) {
            counts.add(microseconds(since: began), zone)
            return .pending(.recursors(pending))
        }
        let message = response.message(to: query, by: transport, settings)
        counts.add(microseconds(since: began), zone)
        counts.add(response.code)
        return .ready(message)
    }

    private func microseconds(since began: Int64) -> UInt64 {
        UInt64(max(0, replica.clock.microseconds() - began))
    }

    /// nil: the response is complete, or there are no recursors.
    private func pending(
        _ query: Query,
        by transport: Transport,
        _ recursion: Resolver.Recursion,
        _ response: Response
    ) -> PendingResponse? {
        guard let recursors else { return nil }
        let targets: [DomainName]?
        switch recursion {
        case .nothing: return nil
        case .query: targets = nil
        case .targets(let names): targets = names
        }
        return PendingResponse(query, transport, response, targets, recursors, settings)
    }

    /// Completes a response that has to wait.
    /// - Parameter send: gets the message for the client.
    func complete(_ wait: Wait, send: @escaping ([UInt8]) -> Void) {
        switch wait {
        case .recursors(let pending):
            pending.complete { message, code in
                self.counts.add(code)
                send(message)
            }
        case .leader(let confirmation, let query, let transport):
            confirmation.wait { [self] isConfirmed in
                guard isConfirmed else { return send(failure(of: query, by: transport)) }
                switch answer(query, by: transport) {
                case .nothing: return
                case .ready(let message): send(message)
                case .pending(let next): complete(next, send: send)
                }
            }
        }
    }

    /// False while the state is corrupt, or older than Consul's `max_stale`.
    private var isServing: Bool {
        let status = replica.status
        guard status.notServingReason == nil else { return false }
        return status.lastContactMilliseconds <= settings.staleMillisecondsMax ?? .max
    }

    private func lookUp(
        _ query: Query,
        _ zone: Zone,
        _ answersMax: Int
    ) -> (response: Response, recursion: Resolver.Recursion) {
        guard isServing else { return (.failure, .nothing) }
        do {
            try replica.begin()
            defer { replica.end() }
            return try replica.read { view throws(StateError) in
                cache.refresh(generation: replica.stateGeneration)
                var domain = settings.domain
                if case .own(_, let own) = zone { domain = own }
                var resolver = Resolver(
                    settings: settings,
                    serial: UInt32(truncatingIfNeeded: replica.clock.wall() / 1_000),
                    random: random,
                    sight: try catalogAccess(view),
                    answersMax: answersMax,
                    findings: cache,
                    domain: domain,
                    isRecursive: recursors != nil
                )
                let response = try resolver.answer(query, zone, view)
                return (response, resolver.recursion)
            }
        } catch {
            logger.error("DNS lookup failed", metadata: ["error": "\(error)"])
            return (.failure, .nothing)
        }
    }

    /// What DNS clients may see. They have the anonymous token, as HTTP clients that send none.
    private func catalogAccess(_ view: borrowing StateView) throws(StateError)
        -> Resolver.CatalogAccess
    {
        let access = settings.access
        guard access.isEnabled else { return .everything }
        let isAnonymous = access.fallback.bytes.isEmpty
        let token =
            isAnonymous
            ? try view.token(accessor: TokenDefinition.anonymous)
            : try view.token(secret: access.fallback)
        guard isAnonymous || token != nil else { return .failure }
        let seesAll = access.allowsByDefault || token?.isManagement == true
        return seesAll ? .everything : .nothing
    }

    /// Counts a query that was dropped, since the client has not read earlier responses.
    func dropped() {
        counts.dropped &+= 1
    }

    func log(_ error: any Error) {
        logger.debug("DNS connection failed", metadata: ["error": "\(error)"])
    }

    package func collectCounts(beginsInterval: Bool) -> DNSCounts {
        let collected = counts
        if beginsInterval { counts.beginInterval() }
        return collected
    }

    // MARK: Connections

    var now: Int64 { replica.clock.microseconds() }

    var hasWaiting: Bool { !waiting.isEmpty }

    /// Queues a connection behind those that wait already. The event loop serves its sockets
    /// between turns: a task due at once would run before them.
    func enqueue(_ stream: StreamConnection) {
        waiting.append(stream)
        scheduleTurn()
    }

    private func scheduleTurn() {
        guard turn == nil, !waiting.isEmpty else { return }
        let pause = TimeAmount.milliseconds(settings.limits.turnPauseMilliseconds)
        turn = eventLoop.assumeIsolated().scheduleTask(in: pause) { [weak self] in
            self?.takeTurns()
        }
    }

    private func takeTurns() {
        turn = nil
        let end = now + settings.limits.turnMicroseconds
        // Connections with further queries go to the end of the queue.
        for _ in 0..<waiting.count {
            waiting.popFirst()?.takeTurn()
            if now >= end { break }
        }
        scheduleTurn()
    }

    package var connectionCount: Int { streams.count }

    func insert(_ stream: StreamConnection) { streams[ObjectIdentifier(stream)] = stream }

    func remove(_ stream: StreamConnection) { streams[ObjectIdentifier(stream)] = nil }

    /// Drains the connections before the node stops: responses are sent, waiting queries are
    /// dropped.
    package func retire() {
        for stream in Array(streams.values) { stream.close(.all) }
    }
}

extension Response {
    static var failure: Response { Response(.serverFailure) }

    func message(
        to query: Query,
        by transport: DNSLoop.Transport,
        _ settings: DNSSettings
    ) -> [UInt8] {
        switch transport {
        case .datagram: datagram(to: query, settings.datagram)
        case .stream: stream(to: query)
        }
    }
}

/// Counters of one event loop's DNS handlers, since the start.
package struct DNSCounts: Sendable {
    /// Queries that got no response.
    package fileprivate(set) var dropped: UInt64 = 0
    /// Responses by `ResponseCode.rawValue`.
    private var byCode = [UInt64](repeating: 0, count: ResponseCode.allCases.count)
    /// Time to answer queries for names and for addresses, in microseconds.
    package private(set) var names = Distribution()
    package private(set) var addresses = Distribution()

    package init() {}

    /// By the code's name as dig shows it, in lower case.
    package var answers: [(code: String, count: UInt64)] {
        ResponseCode.allCases.map { (Self.name($0), byCode[Int($0.rawValue)]) }
    }

    private static func name(_ code: ResponseCode) -> String {
        switch code {
        case .noError: "noerror"
        case .formatError: "formerr"
        case .serverFailure: "servfail"
        case .nameError: "nxdomain"
        case .notImplemented: "notimp"
        case .refused: "refused"
        }
    }

    fileprivate mutating func add(_ code: ResponseCode) {
        byCode[Int(code.rawValue)] &+= 1
    }

    fileprivate mutating func add(_ took: UInt64, _ zone: Zone) {
        if case .reverse = zone { addresses.add(took) } else { names.add(took) }
    }

    package mutating func merge(_ other: DNSCounts) {
        dropped &+= other.dropped
        for code in byCode.indices { byCode[code] &+= other.byCode[code] }
        names.merge(other.names)
        addresses.merge(other.addresses)
    }

    fileprivate mutating func beginInterval() {
        names.beginInterval()
        addresses.beginInterval()
    }
}
