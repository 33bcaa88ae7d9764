import Foundation
import LogCommands
import RoostClient

/// The requests of one undo or rewind.
struct ReversalRoute {
    private let client: ConsulClient
    private let path: String
    private let query: [(String, String?)]
    private let what: String
    /// The excerpt of a backup to rewind to. If it is nil, the server uses its history.
    private var excerpt: Data?
    /// The number of keys or znodes that a report lists.
    var itemsMax = 1
    var onlyMissing = false
    /// Whether writes since the preview are overwritten.
    var overwrites = false
    var listChoice: ListChoice?

    init(undoing entries: [ClosedRange<UInt64>], client: ConsulClient) {
        self.client = client
        (path, what) = ("/v1/roost/undo", "undoing \(entries.name)")
        query = [("entry", entries.map(\.text).joined(separator: ","))]
    }

    /// - Parameter moment: an index, or a time in RFC 3339.
    init(rewinding subject: Subject, to moment: String, client: ConsulClient) {
        self.client = client
        (path, what) = ("/v1/roost/rewind", "rewinding \(subject)")
        query = subject.query + [("to", moment)]
    }

    init(rewinding subject: Subject, toExcerpt excerpt: Data, client: ConsulClient) {
        self.client = client
        (path, what) = ("/v1/roost/rewind", "rewinding \(subject)")
        query = subject.query
        self.excerpt = excerpt
    }

    func preview() async throws(CommandFailure) -> ReversalReport {
        if excerpt != nil { return try await send(.post, query + [("dry-run", nil)]) }
        return try await send(.get, query)
    }

    /// Asks for a preview, and turns a refusal into advice for the user.
    func explainedPreview() async throws -> ReversalReport {
        do { return try await preview() } catch { throw Reversal.explained(error) }
    }

    func carryOut(_ preview: ReversalReport) async throws(CommandFailure) -> ReversalReport {
        var fixed: [(String, String?)] = query.map { $0.0 == "to" ? ("to", "\(preview.to)") : $0 }
        fixed.append(("cas", "\(preview.index)"))
        if overwrites { fixed.append(("overwrite", nil)) }
        do {
            return try await send(excerpt == nil ? .put : .post, fixed)
        } catch {
            if error.isTransient, error.status != 429 {
                Terminal.printError(
                    "either all of it was done or nothing; roost history shows which"
                )
            }
            throw error
        }
    }

    private func send(
        _ method: ConsulClient.Method,
        _ query: [(String, String?)]
    ) async throws(CommandFailure) -> ReversalReport {
        var query = query + [("limit", "\(itemsMax)")]
        if onlyMissing { query.append(("missing", nil)) }
        if let listChoice { query.append(("lists", listChoice.rawValue)) }
        return try await client.decoded(method, path, query, body: excerpt, what: what)
    }
}

/// The body with which the servers refuse a reversal because of particular keys or znodes.
struct ReversalRefusal: Decodable {
    var message: String
    var names: [String]
    var missingHelps: Bool?

    enum CodingKeys: String, CodingKey {
        case message = "Message"
        case names = "Names"
        case missingHelps = "MissingHelps"
    }

    init?(_ failure: CommandFailure) {
        guard case .refused(_, let text, _) = failure,
            let refusal = try? JSONDecoder().decode(Self.self, from: Data(text.utf8))
        else { return nil }
        self = refusal
    }
}

extension ClosedRange<UInt64> {
    var text: String { lowerBound == upperBound ? "\(lowerBound)" : "\(lowerBound)-\(upperBound)" }
}

extension [ClosedRange<UInt64>] {
    var isSingle: Bool { count == 1 && self[0].lowerBound == self[0].upperBound }

    var name: String { "change\(isSingle ? "" : "s") \(map(\.text).joined(separator: " "))" }
}
