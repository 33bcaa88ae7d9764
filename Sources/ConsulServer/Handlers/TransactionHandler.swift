import Bytes
import Commands
import ConsulProtocol
import Replica
import StateMachine

/// /v1/txn
enum TransactionHandler {
    static func step(_ request: Request, _ loop: ConsulLoop) -> HandlerAction {
        let (body, consistency): (TransactionBody, Consistency)
        switch parsed(request, loop) {
        case .success(let read): (body, consistency) = (read.body, read.consistency)
        case .failure(let refusal): return .respond(.text(refusal.status, refusal.text))
        }
        let readOnly = body.isReadOnly ? ReadOnlyNote(loop) : nil
        let problems = body.incomplete.isEmpty ? body.futile : body.incomplete
        guard problems.isEmpty else {
            return .respond(rolledBack(problems.map { ($0.operation, $0.text) }, readOnly))
        }
        let transaction = Transaction(body.operations.map { here($0, loop) })
        guard let readOnly else {
            return .propose(
                [transaction.encode(request.definitionHeader(loop))],
                .transaction(operations: body.operations, places: body.places)
            )
        }
        return ReadStep.wait(request, loop, for: consistency)
            ?? .respond(read(transaction, body, readOnly, loop))
    }

    /// For a client that may neither read nor write. Writes and checks are refused; reads find
    /// nothing (Txn.preCheck, kvsPreApply).
    static func denied(_ request: Request, _ loop: ConsulLoop) -> HandlerAction {
        let (body, consistency): (TransactionBody, Consistency)
        switch parsed(request, loop) {
        case .success(let read): (body, consistency) = (read.body, read.consistency)
        case .failure(let refusal): return .respond(.text(refusal.status, refusal.text))
        }
        let readOnly = body.isReadOnly ? ReadOnlyNote(loop) : nil
        guard body.incomplete.isEmpty else {
            return .respond(rolledBack(body.incomplete.map { ($0.operation, $0.text) }, readOnly))
        }
        var problems = body.futile.map {
            (operation: $0.operation, text: ErrorTexts.permissionDenied)
        }
        for (operation, place) in zip(body.operations, body.places) {
            guard let right = operation.neededRight else { continue }
            problems.append((place, ErrorTexts.denied(request.accessor, lacks: right)))
        }
        guard let readOnly, problems.isEmpty else {
            return .respond(rolledBack(problems.sorted { $0.operation < $1.operation }, readOnly))
        }
        return ReadStep.wait(request, loop, for: consistency)
            ?? .respond(read(Transaction(body.operations), body, readOnly, loop, isHidden: true))
    }

    private struct Refusal: Error {
        var status: Int
        var text: String
    }

    private struct Demand {
        var body: TransactionBody
        /// How fresh the response to a read-only transaction must be.
        var consistency = Consistency.leader
    }

    private static func parsed(
        _ request: Request,
        _ loop: ConsulLoop
    ) -> Result<Demand, Refusal> {
        let body: TransactionBody
        do throws(DecodeError) {
            body = try TransactionBody(json: request.json(loop.limits))
        } catch {
            return .failure(Refusal(status: 400, text: "Failed to parse body: \(error.text)"))
        }
        var demand = Demand(body: body)
        if body.isReadOnly {
            switch ReadStep.options(request, loop) {
            case .success(let options): demand.consistency = options.consistency
            case .failure(let error): return .failure(Refusal(status: 400, text: error.text))
            }
        }
        let max = loop.limits.transactionOperationsMax
        guard body.count <= max else {
            let text = "Transaction contains too many operations (\(body.count) > \(max))"
            return .failure(Refusal(status: 413, text: text))
        }
        return .success(demand)
    }

    /// Sets the datacenter of a node operation to this one.
    private static func here(
        _ operation: TransactionOperation,
        _ loop: ConsulLoop
    ) -> TransactionOperation {
        guard case .node(let verb, var node, let index) = operation else { return operation }
        node.datacenter = ByteString(loop.settings.datacenter)
        return .node(verb, node, index: index)
    }

    /// Fields that only the response to a read-only transaction has.
    struct ReadOnlyNote {
        let metadata: ResponseMetadata

        init(_ loop: ConsulLoop) {
            metadata = loop.metadata(index: nil)
        }

        func write(to json: inout JSONWriter) { json.members(of: metadata) }
    }

    private static func read(
        _ transaction: Transaction,
        _ body: TransactionBody,
        _ note: ReadOnlyNote,
        _ loop: ConsulLoop,
        isHidden: Bool = false
    ) -> Response {
        do throws(StateError) {
            var outcome = try loop.replica.read { view throws(StateError) in
                try view.transaction(transaction)
            }
            if isHidden { outcome?.results = [] }
            guard let outcome else { return .text(500, "a transaction that reads has writes") }
            return respond(outcome, body.operations, body.places, readOnly: note)
        } catch {
            return .text(500, "\(error)")
        }
    }

    static func respond(
        _ outcome: TransactionOutcome,
        _ operations: [TransactionOperation],
        _ places: [Int],
        readOnly: ReadOnlyNote?
    ) -> Response {
        guard outcome.failures.isEmpty else {
            let problems = outcome.failures.map { failure in
                let isKnown = operations.indices.contains(failure.operation)
                let text = ErrorTexts.text(
                    failure.error,
                    of: isKnown ? operations[failure.operation] : nil
                )
                return (isKnown ? places[failure.operation] : failure.operation, text)
            }
            return rolledBack(problems, readOnly)
        }
        if outcome.isTooLong {
            let done = readOnly == nil ? "transaction committed, but its" : "transaction"
            return .text(500, "\(done) results exceed \(TransactionOutcome.bytesMax) bytes")
        }
        var json = JSONWriter()
        json.beginObject()
        json.name("Results")
        json.beginArray()
        for result in outcome.results { write(result, &json) }
        json.endArray()
        json.name("Errors")
        json.null()
        readOnly?.write(to: &json)
        json.endObject()
        return .json(json.bytes, metadata: readOnly?.metadata)
    }

    private static func rolledBack(
        _ problems: [(operation: Int, text: String)],
        _ readOnly: ReadOnlyNote?
    ) -> Response {
        var json = JSONWriter()
        json.beginObject()
        json.name("Results")
        json.null()
        json.name("Errors")
        json.beginArray()
        for problem in problems {
            json.beginObject()
            json.member("OpIndex", problem.operation)
            json.member("What", ByteString(problem.text))
            json.endObject()
        }
        json.endArray()
        readOnly?.write(to: &json)
        json.endObject()
        return .json(json.bytes, metadata: readOnly?.metadata, status: 409)
    }

    private static func write(_ result: TransactionResult, _ json: inout JSONWriter) {
        json.beginObject()
        switch result {
        case .key(let record, let withValue):
            json.name("KV")
            json.key(record, withValue: withValue)
        case .node(let record):
            json.name("Node")
            json.node(record)
        case .service(let record):
            json.name("Service")
            json.service(record, emptyTags: false)
        case .check(let record):
            json.name("Check")
            json.check(record, emptyTags: false)
        }
        json.endObject()
    }
}

extension TransactionOperation {
    /// The right without which it is refused (kvsPreApply, vetServiceTxnOp and the like); nil for a
    /// plain read, which finds nothing instead.
    fileprivate var neededRight: AccessRight? {
        switch self {
        case .key(let operation):
            switch operation.verb {
            case .get, .getOrEmpty, .getTree: nil
            case .checkIndex, .checkSession: AccessRight(.key, .read, on: operation.key)
            default: AccessRight(.key, .write, on: operation.key)
            }
        case .node(.get, _, _), .service(.get, _, _, _), .check(.get, _, _): nil
        case .node(_, let node, _): AccessRight(.node, .write, on: node.name)
        case .service(_, _, let service, _): AccessRight(.service, .write, on: service.name)
        case .check(_, let check, _):
            check.serviceID.bytes.isEmpty
                ? AccessRight(.node, .write, on: check.node)
                : AccessRight(.service, .write, on: check.serviceID)
        }
    }
}
