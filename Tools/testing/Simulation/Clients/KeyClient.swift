/// A client of Consul's key-value store, with one request at a time on one connection.
///
/// It reads in both modes that involve the leader, and both are linearizable. Each value is written
/// once, as the key's flags, so that a read identifies the write. A request without a timely
/// response may have taken effect or not, and the history says so.
final class KeyClient: LinkOwner {
    private unowned let run: SimulationRun
    private let clients: Clients
    private var link: ClientLink?
    private var exchange = HTTPExchange()
    private var current: LinearizabilityChecker.Operation?
    private var currentKey = 0
    private let timeout: ResponseTimeout
    /// The value and ModifyIndex last read of each key.
    private var seen: [Int: (value: Int64, index: UInt64)] = [:]
    /// The only node that the client uses; nil if it uses any node.
    private let home: Host?
    /// The keys to read once, last first. If nil, the client acts at random until it is stopped.
    private var agenda: [Int]?
    private var isStopped = false
    private var isDefaultRead = false
    /// A stale read returns some earlier version of the key.
    private var isStaleRead = false

    init(_ clients: Clients, run: SimulationRun, home: Host? = nil, agenda: [Int]? = nil) {
        self.run = run
        self.clients = clients
        self.home = home
        self.agenda = agenda
        timeout = ResponseTimeout(run: run, longest: 20_000_000)
    }

    var isIdle: Bool { current == nil }
    var isDone: Bool { isIdle && agenda?.isEmpty != false }

    func begin() { think() }

    func stop() { isStopped = true }

    /// Closes the connection; false if there is none.
    func drop() -> Bool {
        let isConnected = link?.isClosed == false
        link?.close()
        fail()
        return isConnected
    }

    private func think() {
        guard !isStopped else { return }
        let longest = agenda == nil ? run.settings.thinkMicroseconds : 2_000
        let delay = run.dice.skewed(1_000...longest)
        run.plan(at: run.now + delay) { [unowned self] in ask() }
    }

    // MARK: Asking

    private func ask() {
        guard !isStopped, current == nil, agenda?.isEmpty != true else { return }
        if run.dice.chance(20) { link?.close() }
        if link == nil || link?.isClosed == true { connect() }
        guard let link, !link.isClosed else { return think() }
        currentKey = agenda?.last ?? clients.key()
        let request = agenda == nil ? choose() : read()
        run.tally.requests += 1
        link.send(request)
        if run.mutant == .answersEarly, case .write = current?.kind { return takeUnasked() }
        timeout.begin { [unowned self] in
            self.link?.close()
            fail()
        }
    }

    /// For the mutant that responds early: counts the write as done.
    private func takeUnasked() {
        guard var operation = current else { return }
        operation.returned = run.now
        link = nil
        finish(operation)
    }

    private func connect() {
        exchange = HTTPExchange()
        let host = home ?? run.dice.pick(run.hosts)
        link = ClientLink(to: host, by: .consul, owner: self, in: run)
    }

    private func read() -> [UInt8] {
        isDefaultRead = false
        isStaleRead = false
        current = LinearizabilityChecker.Operation(kind: .read, called: run.now)
        return HTTPExchange.request("GET", "/v1/kv/sim/\(currentKey)?consistent")
    }

    /// Chooses an operation at random; returns its request.
    private func choose() -> [UInt8] {
        let path = "/v1/kv/sim/\(currentKey)"
        let known = seen[currentKey]
        isDefaultRead = false
        isStaleRead = false
        var kind = LinearizabilityChecker.Operation.Kind.read
        var request = HTTPExchange.request("GET", "\(path)?consistent")
        switch run.dice.number(0...99) {
        case 0..<35:
            let value = clients.nextValue()
            kind = .write(value)
            request = HTTPExchange.request("PUT", "\(path)?flags=\(value)", body: "\(value)")
        case 35..<60:
            let value = clients.nextValue()
            kind = .swap(expected: known?.value ?? 0, new: value)
            request = HTTPExchange.request(
                "PUT",
                "\(path)?cas=\(known?.index ?? 0)&flags=\(value)",
                body: "\(value)"
            )
        case 60..<66:
            kind = .write(0)
            request = HTTPExchange.request("DELETE", path)
        case 66..<73 where run.settings.hasRecipes:
            let body = #"[{"KV":{"Verb":"get","Key":"sim/\#(currentKey)"}}]"#
            request = HTTPExchange.request("PUT", "/v1/txn", body: body)
            isDefaultRead = true
        case 66..<80:
            request = HTTPExchange.request("GET", path)
            isDefaultRead = true
        case 80..<86:
            request = HTTPExchange.request("GET", "\(path)?stale")
            isStaleRead = true
        case 86..<93:
            // A blocking query: returns when the key changes or the wait ends.
            let query = "consistent&index=\(known?.index ?? 1)&wait=\(run.dice.number(1...4))s"
            request = HTTPExchange.request("GET", "\(path)?\(query)")
        default: break
        }
        current = LinearizabilityChecker.Operation(kind: kind, called: run.now)
        return request
    }

    // MARK: Responses

    func received(_ bytes: [UInt8], on link: ClientLink) {
        guard link === self.link else { return }
        exchange.add(bytes)
        while let response = exchange.next() { handle(response) }
    }

    func lost(_ link: ClientLink) {
        guard link === self.link else { return }
        self.link = nil
        fail()
    }

    private func handle(_ response: HTTPExchange.Response) {
        guard var operation = current else { return }
        run.record(UInt64(response.status))
        switch (operation.kind, response.status) {
        case (.read, 200):
            let value = response.number(after: "\"Flags\":")
            let index = response.number(after: "\"ModifyIndex\":")
            guard let value, let index else {
                return run.invariants.fail("an answer without its fields: \(response.body)")
            }
            clients.sawVersion(value, at: index, key: currentKey)
            if isStaleRead { return forget() }
            seen[currentKey] = (value, UInt64(index))
            operation.observed = value
            clients.fulfil(response.body.hasPrefix("[") ? .keyRead : .transactionRead)
        // A transaction fails with 409 if its key is missing.
        case (.read, 404), (.read, 409):
            if isStaleRead { return forget() }
            seen[currentKey] = nil
            operation.observed = 0
        case (.write, 200): break
        case (.swap, 200): operation.succeeded = response.body.hasPrefix("true")
        case (_, 500), (_, 429): return fail()
        default:
            return run.invariants.fail(
                "\(operation.kind) answered \(response.status) \(response.body)"
            )
        }
        operation.isDefaultRead = isDefaultRead
        operation.returned = run.now
        finish(operation)
    }

    /// Stale reads are not part of the history.
    private func forget() {
        timeout.end()
        current = nil
        think()
    }

    /// The operation may have taken effect or not.
    private func fail() {
        guard let operation = current else { return }
        run.tally.unanswered += 1
        finish(operation)
    }

    private func finish(_ operation: LinearizabilityChecker.Operation) {
        timeout.end()
        current = nil
        if operation.returned != nil { _ = agenda?.popLast() }
        clients.record(operation, key: currentKey)
        think()
    }
}
