import Bytes
import ChangeRecords
import ConsulProtocol
import ConsulServer
import GoFormats
import HTTP

/// The parameters that streams and history have in common.
struct ChangeSelection {
    let selector: ChangeSelector
    /// False: values and instances are left out.
    let showsValues: Bool

    private static let names = ["key", "prefix", "service", "znode"]

    init(_ parameters: QueryParameters, limits: ConsulLimits) throws(Response) {
        let named = parameters.pairs.filter { Self.names.contains($0.name) }
        guard named.count == 1, let pair = named.first else {
            throw Response.text(400, "give exactly one of ?key=, ?prefix=, ?service= and ?znode=")
        }
        let name = ByteString(pair.value)
        guard name.bytes.count <= limits.keyBytesMax else {
            throw Response.text(400, "invalid ?\(pair.name)=: over \(limits.keyBytesMax) bytes")
        }
        guard !name.bytes.isEmpty || pair.name == "prefix" else {
            throw Response.text(400, "invalid ?\(pair.name)=: must not be empty")
        }
        switch pair.name {
        case "key": selector = .key(name)
        case "prefix": selector = .prefix(name)
        case "service": selector = .service(name)
        default:
            try Self.check(path: name.bytes)
            selector = parameters.has("exact") ? .znode(name) : .subtree(name)
        }
        showsValues = try Self.showsValues(in: parameters)
    }

    static func showsValues(in parameters: QueryParameters) throws(Response) -> Bool {
        try parameters.switchValue("values") ?? true
    }

    static func itemsMax(in parameters: QueryParameters, limits: ConsulLimits) throws(Response)
        -> Int
    {
        let limit = parameters.first("limit")
        guard let count = limit.isEmpty ? limits.historyItemsDefault : Int(limit), count > 0 else {
            throw Response.text(400, "invalid ?limit=: must be a whole number above 0")
        }
        return min(count, limits.historyItemsMax)
    }

    private static func check(path: [UInt8]) throws(Response) {
        let slash = UInt8(ascii: "/")
        guard path.first == slash, path.count == 1 || path.last != slash else {
            let rule = "must begin with a slash and not end with one"
            throw Response.text(400, "invalid ?znode=: \(rule)")
        }
    }
}

/// A request for /v1/roost/changes.
struct StreamRequest {
    let selection: ChangeSelection
    /// Nil: from now.
    let after: StreamPosition?

    init(_ request: Request, on loop: ConsulLoop) throws(Response) {
        selection = try ChangeSelection(request.parameters, limits: loop.limits)
        // A browser that connects again keeps its URL, so the header is the newer of the two.
        let isResumed = !request.lastEventID.isEmpty
        let text = isResumed ? request.lastEventID : request.parameters.first("index")
        guard let position = StreamPosition(text.isEmpty ? "0" : text) else {
            let name = isResumed ? "Last-Event-ID" : "?index="
            throw Response.text(400, "invalid \(name): must be an index, or the id of an event")
        }
        after = position.index == 0 && !isResumed ? nil : position
    }
}

/// A request for /v1/roost/history.
struct HistoryRequest {
    let selection: ChangeSelection
    let consistency: Consistency
    let countMax: Int
    /// Only changes before it are wanted; nil: the newest.
    let before: StreamPosition?

    init(_ request: Request, on loop: ConsulLoop) throws(Response) {
        let (parameters, limits) = (request.parameters, loop.limits)
        selection = try ChangeSelection(parameters, limits: limits)
        consistency = try QueryRequest.decodeOptions(request, on: loop).consistency
        countMax = try ChangeSelection.itemsMax(in: parameters, limits: limits)
        let text = parameters.first("before")
        let position = StreamPosition(text)
        guard position != nil || text.isEmpty else {
            throw Response.text(400, "invalid ?before=: must be an index, or a page's Next")
        }
        before = position.map { StreamPosition(index: $0.index, ordinal: $0.ordinal ?? 0) }
    }
}
