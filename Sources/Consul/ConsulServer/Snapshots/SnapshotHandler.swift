import ConsulProtocol
package import HTTP
package import LogCommands
package import Replica

/// Serves /v1/snapshot: the whole state as a file, in the format of Consul's snapshots.
enum SnapshotHandler {
    static func handle(_ request: Request, on loop: ConsulLoop) -> HandlerAction {
        if request.method == .put { return restore(request, on: loop) }
        if request.acceptsOwnState(on: loop) { return .export(isStale: true) }
        return request.waitForRevocations(on: loop) ?? .export(isStale: false)
    }

    /// Decides whether a restore may begin, before its body is read.
    private static func restore(_ request: Request, on loop: ConsulLoop) -> HandlerAction {
        // A server that knows no dry run would restore, so clients send `stale` with it.
        if request.parameters.has("stale"), request.parameters.first("dry-run") != "true" {
            return .respond(.text(500, "stale not allowed for restore"))
        }
        if let wait = request.wait(for: .leader, on: loop) { return wait }
        do throws(Response) {
            let revives = try request.parameters.switchValue("revive-tokens") ?? false
            var order = RestoreOrder(request.definitionHeader(loop), revivesTokens: revives)
            order.delaysLocks = try request.parameters.switchValue("no-lock-delay") != true
            order.isDryRun = try request.parameters.switchValue("dry-run") ?? false
            if request.parameters.has("lists") {
                order.lists = ListChoice(rawValue: request.parameters.first("lists"))
                if order.lists == nil { throw .text(400, "lists must be present or snapshot") }
            }
            if revives, order.lists == .present {
                throw .text(400, "revive-tokens takes the snapshot's lists, not the present ones")
            }
            order.aclMode = loop.settings.tokens.mode
            return .restore(order)
        } catch { return .respond(error) }
    }

    static func respond(_ response: RestoreResponse, _ loop: ConsulLoop) -> Response {
        switch response {
        case .failure(let failure): return failure
        case .restored(let index, let remarks):
            let text = remarks.lines.map { $0 + "\n" }.joined()
            var response = text.isEmpty ? Response.empty(200) : .text(200, text)
            if let index { response.head.metadata = loop.metadata(index: index) }
            if !remarks.leftOut.isEmpty {
                let kinds = remarks.leftOut.joined(separator: ", ")
                response.head.fields += [HeaderField("X-Roost-Left-Out", kinds)]
            }
            if remarks.delaysLocks {
                response.head.fields += [HeaderField("X-Roost-Lock-Delay", "true")]
            }
            return response
        }
    }

    fileprivate static func explain(
        _ failure: RestoreSequence.Failure
    ) -> (status: Int, reason: String) {
        switch failure {
        case .busy: return (409, "another restore is under way; retry later")
        case .dropped: return (500, "it had stalled, and was dropped")
        case .outdated:
            return (409, "tokens, policies or access lists keep changing; retry when that is over")
        case .denied(let error): return (403, ErrorTexts.text(error))
        case .invalid(let reason): return (400, reason)
        case .local(let reason): return (500, reason)
        case .refused(let refusal):
            let response = OutcomeResponse.respond(refusal)
            return (response.head.status, String(decoding: response.body, as: UTF8.self))
        }
    }

    static func respond(_ exported: Exported, _ loop: ConsulLoop) -> Response {
        var response = Response.empty(200)
        response.head.content = .archive
        response.head.metadata = loop.metadata(index: exported.index)
        if loop.isRetiring { response.head.connection = .close }
        response.followingBytes = exported.byteCount
        return response
    }
}

extension RestoreSequence.Failure {
    /// - Parameter isCertain: false if the last step may have been applied.
    package func response(isCertain: Bool) -> Response {
        let (status, reason) = SnapshotHandler.explain(self)
        return isCertain
            ? .text(status, "nothing was restored: \(reason)")
            : .text(500, "the restore may have taken effect; repeat it: \(reason)")
    }
}

/// A copy of the state, read in pieces.
package struct Exported: Sendable {
    /// The index of the last entry that the copy contains.
    package var index: UInt64
    package var byteCount: Int
    /// Reads the next piece; nil after the last. The handler is called once, on any thread. Only
    /// one read may be pending.
    package var next: @Sendable (@escaping @Sendable (Result<[UInt8]?, any Error>) -> Void) -> Void

    package init(
        index: UInt64,
        byteCount: Int,
        next:
            @escaping @Sendable (@escaping @Sendable (Result<[UInt8]?, any Error>) -> Void) ->
            Void
    ) {
        self.index = index
        self.byteCount = byteCount
        self.next = next
    }
}

package enum ExportResponse: Sendable {
    case failure(Response)
    case exported(Exported)
}

/// How a client wants its snapshot restored.
package struct RestoreOrder: Sendable {
    /// The header of the restore's commands.
    package var header: CommandHeader
    /// Whether the tokens that the cluster has deleted return.
    package var revivesTokens: Bool
    /// Whether another cluster's sessions end, and their successors wait.
    package var delaysLocks = true
    package var lists: ListChoice?
    /// Whether the snapshot is only checked.
    package var isDryRun = false
    /// The mode that this server enforces.
    package var aclMode = ACLMode.off

    package init(_ header: CommandHeader, revivesTokens: Bool = false) {
        self.header = header
        self.revivesTokens = revivesTokens
    }
}

/// A file that takes a client's snapshot, and is deleted when this is released. Each handler is
/// called once, on any thread. Only one call may be pending.
package struct SnapshotUpload: Sendable {
    /// Appends bytes. The handler gets nil on success, or else the error response.
    package typealias Append =
        @Sendable ([UInt8], @escaping @Sendable (Response?) -> Void) -> Void
    package typealias Restore =
        @Sendable (RestoreOrder, @escaping @Sendable (RestoreResponse) -> Void) -> Void

    package let append: Append
    package let restore: Restore

    package init(append: @escaping Append, restore: @escaping Restore) {
        self.append = append
        self.restore = restore
    }
}

package enum UploadResponse: Sendable {
    case failure(Response)
    case open(SnapshotUpload)
}

package enum RestoreResponse: Sendable {
    case failure(Response)
    /// The index is nil after a dry run.
    case restored(index: UInt64?, RestoreRemarks)
}

/// What a restore tells its client.
package struct RestoreRemarks: Sendable {
    /// The kinds of Consul's data that were skipped. It never quotes the file.
    package let leftOut: [String]
    /// Whether the cluster grants no lock for a minute.
    package let delaysLocks: Bool
    /// A line for each object that is not as the snapshot has it, and each warning.
    package let lines: [String]

    package init(leftOut: [String], delaysLocks: Bool, lines: [String]) {
        (self.leftOut, self.delaysLocks, self.lines) = (leftOut, delaysLocks, lines)
    }
}
