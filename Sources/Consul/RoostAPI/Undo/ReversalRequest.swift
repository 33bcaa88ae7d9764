import Bytes
import ChangeRecords
import ConsulACL
import ConsulProtocol
import ConsulServer
import HTTP
import LogCommands
import NIOCore
import TextFormats

/// A request for /v1/roost/undo or /v1/roost/rewind. Both are reversals: they bring keys or znodes
/// back to what they were after some entry, by one new entry.
struct ReversalRequest: Sendable {
    enum PastPoint: Sendable {
        case index(UInt64)
        /// A time in milliseconds since 1970.
        case time(Int64)
    }

    enum Scope: Sendable {
        /// Undo the changes of one entry, or of several.
        case entry(EntryRanges)
        /// Rewind all that the selector matches to a moment.
        case selection(ChangeSelector, to: PastPoint)
        /// Rewind the selection to the `Excerpt` of a backup, which is decoded after rights are
        /// checked.
        case excerpt(ChangeSelector, ByteBuffer)
    }

    let scope: Scope
    let isPreview: Bool
    /// Whether only deleted keys or znodes are restored (`?missing`).
    let isOnlyMissing: Bool
    /// The index of a preview, from `?cas=`. Nothing that was written after it is overwritten.
    let previewIndex: UInt64?
    /// `?overwrite`: writes after the preview are taken back too. What has been added since, and
    /// sequential znodes that were deleted since, are still left alone.
    let overwrites: Bool
    /// `?lists=`: which access list counts where neither the backup's nor the present is narrower.
    let listChoice: ListChoice?
    let itemsMax: Int
    let showsValues: Bool

    var isUndo: Bool { if case .entry = scope { true } else { false } }
    var hasExcerpt: Bool { if case .excerpt = scope { true } else { false } }

    static func undo(_ request: Request, on loop: ConsulLoop) throws(Response) -> Self {
        for name in ["key", "prefix", "znode", "service", "to"] where request.parameters.has(name) {
            throw Response.text(400, "an undo is of a whole entry, and takes no ?\(name)=")
        }
        guard let entries = EntryRanges(request.parameters.first("entry")) else {
            let several =
                "or up to \(ConsulLimits.undoRangesMax) distinct ones and ranges: 42-45,48"
            throw Response.text(
                400,
                "invalid ?entry=: must be the Index of a change in history, \(several)"
            )
        }
        return try Self(.entry(entries), request, limits: loop.limits)
    }

    static func rewind(_ request: Request, on loop: ConsulLoop) throws(Response) -> Self {
        let selector = try selector(in: request, limits: loop.limits)
        if request.method == .post {
            switch selector {
            case .prefix, .subtree: break
            default:
                throw Response.text(400, "an excerpt needs ?prefix=, or ?znode= without ?exact")
            }
            let scope = Scope.excerpt(selector, request.body ?? ByteBuffer())
            return try Self(scope, request, limits: loop.limits)
        }
        let text = request.parameters.first("to")
        let time = GoTime.milliseconds(parsing: Array(text.utf8))
        guard let moment = UInt64(text).map(PastPoint.index) ?? time.map(PastPoint.time) else {
            throw Response.text(400, "invalid ?to=: must be an index, or a time as in RFC 3339")
        }
        return try Self(.selection(selector, to: moment), request, limits: loop.limits)
    }

    static func selector(in request: Request, limits: ConsulLimits) throws(Response)
        -> ChangeSelector
    {
        let selector = try ChangeSelection(request.parameters, limits: limits).selector
        guard selector.kind != .service else {
            throw Response.text(400, "this is not for services; give ?prefix=, ?key= or ?znode=")
        }
        guard !request.parameters.has("exact") || !request.parameters.has("prefix") else {
            throw Response.text(400, "?prefix= takes no ?exact; give ?key= for a single key")
        }
        return selector
    }

    static func previewIndex(in parameters: QueryParameters) throws(Response) -> UInt64? {
        let index = UInt64(parameters.first("cas"))
        guard index != nil || !parameters.has("cas") else {
            throw Response.text(400, "invalid ?cas=: must be the Index of a preview")
        }
        return index
    }

    private init(_ scope: Scope, _ request: Request, limits: ConsulLimits) throws(Response) {
        let parameters = request.parameters
        self.scope = scope
        isPreview = request.method == .get || parameters.has("dry-run")
        isOnlyMissing = parameters.has("missing")
        previewIndex = try Self.previewIndex(in: parameters)
        overwrites = parameters.has("overwrite")
        listChoice = ListChoice(rawValue: parameters.first("lists"))
        guard listChoice != nil || !parameters.has("lists") else {
            throw Response.text(400, "invalid ?lists=: must be present or snapshot")
        }
        itemsMax = try ChangeSelection.itemsMax(in: parameters, limits: limits)
        showsValues = try parameters.switchValue("values") ?? true
    }

    /// A preview needs the same rights as the write, since it shows old values and is as much work.
    /// An undo's exact rights depend on its entry, so `ReversalRights` checks them later.
    func requirement(of request: Request) -> Requirement {
        switch scope {
        case .selection(let selector, _), .excerpt(let selector, _):
            return ReversalRights.requirement(of: request, for: selector)
        case .entry: break
        }
        guard let rights = request.authorizer?.rights else { return .nothing }
        let mayWrite = ReversalRights.mayWriteZnodes(rights) || rights.allowsAny(.write, .key)
        return mayWrite ? .nothing : .right(AccessRight(.key, .write))
    }
}

extension RequestAudit {
    /// Adds what is reversed or deleted, for those of Roost's own routes that can write keys.
    func describeReversal(of request: Request) {
        let row = request.endpoint.row
        guard row.subject == .keys, !row.parameters.isEmpty else { return }
        for name in ["missing", "overwrite", "exact", "dry-run"] where request.parameters.has(name)
        {
            details[name] = "true"
        }
        for name in ["entry", "key", "prefix", "znode", "to", "lists"]
        where request.parameters.has(name) {
            details[name] = request.parameters.first(name)
        }
    }
}
