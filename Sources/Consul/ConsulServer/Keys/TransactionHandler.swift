import Bytes
import ConsulACL
import ConsulProtocol
import Fairness
import HTTP
import LogCommands
import LongReads
import Replica
import StateMachine
import TextFormats

/// Serves /v1/txn.
enum TransactionHandler {
    struct Input {
        var body: TransactionBody
        /// How fresh the response to a read-only transaction must be.
        var options: ReadOptions?
    }

    static func decode(_ request: Request, on loop: ConsulLoop) throws(Response) -> Input {
        let body = try request.decodeBody(
            on: loop,
            errorPrefix: "Failed to parse body",
            with: TransactionBody.init(json:)
        )
        switch body.operations.first {
        case .key(let first): loop.notes.subject = (.key, first.key)
        case .service(_, _, let first, _): loop.notes.subject = (.service, first.name)
        case .node, .check, nil: break
        }
        var input = Input(body: body)
        if body.isReadOnly {
            input.options = try QueryRequest.decodeOptions(request, on: loop)
        }
        try checkSizes(body, limits: loop.limits)
        guard body.incomplete.isEmpty else {
            let errors = body.incomplete.map { (operation: $0.operation, text: $0.text) }
            throw rolledBack(errors, readOnly: ReadOnlyNote(of: body, on: loop))
        }
        return input
    }

    private static func checkSizes(_ body: TransactionBody, limits: ConsulLimits) throws(Response) {
        let countMax = limits.transactionOperationsMax
        guard body.count <= countMax else {
            let text = "Transaction contains too many operations (\(body.count) > \(countMax))"
            throw Response.text(413, text)
        }
        for case .key(let operation) in body.operations
        where operation.value.count > limits.valueBytesMax {
            let key = Strconv.quoted(name: operation.key)
            let sizes = "\(operation.value.count) > \(limits.valueBytesMax) bytes"
            throw Response.text(413, "Value for key \(key) is too large (\(sizes))")
        }
        // Longer keys that are stored already can still be read and deleted.
        for case .key(let operation) in body.operations
        where operation.key.bytes.count > limits.keyBytesMax
            && [.set, .setIfUnchanged, .lock].contains(operation.verb)
        {
            throw Response.text(413, "Key of \(operation.key.bytes.count) bytes too large")
        }
    }

    /// Reports a separate error for each denied write or check. Plain reads need no right; their
    /// results are filtered (Consul's Txn.preCheck and kvsPreApply).
    static func requirement(
        _ input: Input,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> Requirement {
        guard let authorizer = request.authorizer else { return .nothing }
        let body = input.body
        let isExcessive = try loop.replica.read { view throws(StateError) in
            try view.isExcessive(CatalogWork(of: body.operations))
        }
        if isExcessive { return .denied(.text(500, CatalogWork.refusal)) }
        var errors: [(operation: Int, text: String)] = []
        // Consul takes an unknown verb for a write.
        if !authorizer.allows(AccessRight(.key, .write)) {
            errors = body.unsatisfiable.map { ($0.operation, ErrorTexts.permissionDenied) }
        }
        var all: [WriteRight] = []
        for (operation, place) in zip(body.operations, body.places) {
            let (needed, lacking) = try loop.replica.read {
                view throws(StateError) -> ([WriteRight], AccessRight?) in
                let needed = try operation.neededRights(in: view)
                return (needed, try view.lacking(needed, with: authorizer.rights))
            }
            all += needed
            guard let lacking else { continue }
            errors.append((place, ErrorTexts.denied(authorizer.accessor, lacks: lacking)))
        }
        if errors.isEmpty { return .rights(all) }
        errors.sort { $0.operation < $1.operation }
        return .denied(rolledBack(errors, readOnly: ReadOnlyNote(of: body, on: loop)))
    }

    static func handle(
        _ input: Input,
        for request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        let body = input.body
        let readOnly = ReadOnlyNote(of: body, on: loop)
        guard body.unsatisfiable.isEmpty else {
            let errors = body.unsatisfiable.map { (operation: $0.operation, text: $0.text) }
            return .respond(rolledBack(errors, readOnly: readOnly))
        }
        guard let readOnly, var options = input.options else {
            loop.warn(body.warnings)
            let transaction = Transaction(
                body.operations.map { inOwnDatacenter($0, on: loop).asCatalogWrite() }
            )
            var (trees, locks) = ([ByteString](), [ByteString]())
            for case .key(let operation) in body.operations {
                if operation.verb == .deleteTree { trees.append(operation.key) }
                if operation.verb == .lock { locks.append(operation.key) }
            }
            let delay = try RestoreDelay(locking: locks, on: loop)
            let proposal = HandlerAction.propose(
                [transaction.encode(request.definitionHeader(loop))],
                .transaction(operations: body.operations, places: body.places, delay)
            )
            return try TreeDeletion.guarding(proposal, prefixes: trees, on: loop)
        }
        if let wait = request.wait(for: options.consistency, on: loop) { return wait }
        let read = TransactionRead(body: body, note: readOnly)
        let response = try loop.evaluator.reads.attempt { view throws(StateError) in
            try read.response(
                rights: request.authorizer?.rights,
                reportsFiltering: request.reportsFiltering,
                in: view
            )
        }
        if let response { return .respond(response) }
        (options.index, options.consistency) = (0, .stale)
        return QueryRequest(query: StateQuery(subject: .transaction(read)), options: options)
            .action(for: request)
    }

    /// Sets the datacenter of a node operation to this one.
    private static func inOwnDatacenter(
        _ operation: TransactionOperation,
        on loop: ConsulLoop
    ) -> TransactionOperation {
        guard case .node(let verb, var node, let index) = operation else { return operation }
        node.datacenter = ByteString(loop.settings.datacenter)
        return .node(verb, node, index: index)
    }

    /// Fields that only the response to a read-only transaction has.
    struct ReadOnlyNote: Equatable {
        let metadata: ResponseMetadata
        var isFiltered = false

        /// Fails for a transaction that writes.
        init?(of body: TransactionBody, on loop: ConsulLoop) {
            guard body.isReadOnly else { return nil }
            metadata = loop.metadata(index: nil)
        }

        func write(to json: inout JSONWriter) {
            json.members(of: metadata, isFiltered: isFiltered)
        }
    }

    static func respond(
        _ outcome: TransactionOutcome,
        _ operations: [TransactionOperation],
        _ places: [Int],
        readOnly: ReadOnlyNote?,
        delay: RestoreDelay? = nil
    ) -> Response {
        guard outcome.failures.isEmpty else {
            let errors = outcome.failures.map { failure in
                let isKnown = operations.indices.contains(failure.operation)
                var text = ErrorTexts.text(
                    failure.error,
                    of: isKnown ? operations[failure.operation] : nil
                )
                if let delay, case .transaction(.lockDelayed) = failure.error {
                    text += ": \(delay.reason)"
                }
                return (isKnown ? places[failure.operation] : failure.operation, text)
            }
            return rolledBack(errors, readOnly: readOnly)
        }
        if outcome.isTooLong {
            let bytesMax = ResultReservation.bytesMax
            return .text(500, "transaction committed, but its results exceed \(bytesMax) bytes")
        }
        var json = JSONWriter()
        json.beginObject()
        json.name("Results")
        json.beginArray()
        for result in outcome.results { write(result, to: &json) }
        json.endArray()
        json.name("Errors")
        json.null()
        readOnly?.write(to: &json)
        json.endObject()
        return .json(json.bytes, metadata: readOnly?.metadata)
    }

    private static func rolledBack(
        _ errors: [(operation: Int, text: String)],
        readOnly: ReadOnlyNote?
    ) -> Response {
        var json = JSONWriter()
        json.beginObject()
        json.name("Results")
        json.null()
        json.name("Errors")
        json.beginArray()
        for error in errors {
            json.beginObject()
            json.member("OpIndex", error.operation)
            json.member("What", ByteString(error.text))
            json.endObject()
        }
        json.endArray()
        readOnly?.write(to: &json)
        json.endObject()
        return .json(json.bytes, metadata: readOnly?.metadata, status: 409)
    }

    private static func write(_ result: TransactionResult, to json: inout JSONWriter) {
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

/// A transaction that only reads.
struct TransactionRead: Hashable, Sendable {
    let body: TransactionBody
    let note: TransactionHandler.ReadOnlyNote

    func hash(into hasher: inout Hasher) {
        for case .key(let operation) in body.operations { hasher.combine(operation.key) }
    }

    /// Evaluates the transaction. Rights are checked again, since they may have changed since the
    /// request was admitted.
    func result(for query: StateQuery, in view: borrowing StateView) throws(StateError)
        -> QueryResult
    {
        for operation in body.operations {
            let needed = try operation.neededRights(in: view)
            if try view.lacking(needed, with: query.rights ?? .all) != nil { return .denied }
        }
        let response = try response(
            rights: query.rights,
            reportsFiltering: query.reportsFiltering,
            // The results are in memory as records, and again as text.
            resultBytesMax: min(query.bytesMax / 2, TransactionOutcome.bytesMax),
            in: view
        )
        return QueryResult(response: response, index: 0, hasHiddenRows: response.head.isFiltered)
    }

    fileprivate func response(
        rights: Rights?,
        reportsFiltering: Bool,
        resultBytesMax: Int = TransactionOutcome.bytesMax,
        in view: borrowing StateView
    )
        throws(StateError) -> Response
    {
        let transaction = Transaction(body.operations)
        guard var outcome = try view.transaction(transaction, resultBytesMax: resultBytesMax) else {
            return .text(500, "a transaction that reads has writes")
        }
        if outcome.isTooLong, outcome.failures.isEmpty {
            return .text(500, "transaction results exceed \(resultBytesMax) bytes")
        }
        var note = note
        if let rights, outcome.hideResults(unreadableWith: rights) {
            note.isFiltered = reportsFiltering
        }
        var response = TransactionHandler.respond(
            outcome,
            body.operations,
            body.places,
            readOnly: note
        )
        response.head.isFiltered = note.isFiltered
        return response
    }
}

extension TransactionOperation {
    /// The rights that the operation needs, as in Consul's kvsPreApply and vetServiceTxnOp. A plain
    /// read needs none, because its results are filtered.
    ///
    /// The state before the transaction is enough to find them, because whatever an earlier
    /// operation adds has needed its own right.
    fileprivate func neededRights(in view: borrowing StateView) throws(StateError) -> [WriteRight] {
        switch self {
        case .key(let operation):
            return switch operation.verb {
            case .get, .getOrEmpty, .getTree: []
            case .checkIndex, .checkSession: [.fixed(AccessRight(.key, .read, on: operation.key))]
            case .deleteTree: [.fixed(AccessRight(.key, .write, below: operation.key))]
            default: [.write(.key, operation.key)]
            }
        case .node(.get, _, _), .service(.get, _, _, _), .check(.get, _, _): return []
        case .node(let verb, let node, _):
            let renames = !verb.deletes && !node.id.bytes.isEmpty
            let right = WriteRight.write(.node, node.name)
            return renames ? [right, .renaming(id: node.id, to: node.name)] : [right]
        case .service(_, let node, let service, _):
            let named = service.guardingNames.map { WriteRight.write(.service, $0) }
            return named + [.service(node: node, id: service.id)]
        case .check(let verb, let check, _):
            let old = WriteRight.check(node: check.node, id: check.id)
            if verb.deletes, try view.check(node: check.node, id: check.id) != nil { return [old] }
            if check.serviceID.bytes.isEmpty {
                // A node's check that names a service is listed among that service's checks.
                let isListed = !verb.deletes && !check.serviceName.bytes.isEmpty
                let listing = isListed ? [WriteRight.write(.service, check.serviceName)] : []
                return [.write(.node, check.node), old] + listing
            }
            let owner = WriteRight.service(node: check.node, id: check.serviceID)
            if try view.service(node: check.node, id: check.serviceID) != nil {
                return [owner, old]
            }
            // The service is unknown, so the name in the request counts, even if empty
            // (vetCheckWrite).
            return [.write(.service, check.serviceName), owner, old]
        }
    }
}

extension CatalogTransactionVerb {
    fileprivate var deletes: Bool { self == .delete || self == .deleteIfUnchanged }
}
