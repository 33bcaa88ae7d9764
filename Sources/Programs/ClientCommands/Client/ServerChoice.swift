import AsyncHTTPClient
import NIOCore
import NIOHTTP1
import RoostClient
import Synchronization
import WebClient

/// A command's addresses, and which one it asks first. Copies of a client share the choice.
final class ServerChoice: Sendable {
    /// These paths concern the process that gets them, so no other one can stand in for it.
    private static let localPaths = ["/readyz", "/v1/agent/", "/v1/roost/log-level"]
    /// These are exceptions, which concern the cluster.
    private static let sharedPaths = ["/v1/agent/members", "/v1/agent/force-leave/"]

    let all: [ServerAddress]
    private let preferred = Atomic(0)
    private let hasLookedForReady = Atomic(false)

    init(_ all: [ServerAddress]) { self.all = all }

    var current: ServerAddress { all[preferred.load(ordering: .relaxed)] }

    /// The places in `all` of the servers that may get the request, the best one first.
    func places(for request: APIRequest) -> [Int] {
        if Self.isLocal(request) { return [0] }
        let first = preferred.load(ordering: .relaxed)
        return all.indices.map { (first + $0) % all.count }
    }

    /// Before the first request that has a choice, prefers the first server that is ready. A write
    /// could not leave a server that hangs, and a snapshot would wait there for a day.
    func preferReady(for request: APIRequest, isReady: (ServerAddress) async -> Bool) async {
        guard places(for: request).count > 1, !hasLookedForReady.exchange(true, ordering: .relaxed)
        else { return }
        for place in all.indices where await isReady(all[place]) {
            return preferred.store(place, ordering: .relaxed)
        }
    }

    func leave(_ place: Int) {
        let next = (place + 1) % all.count
        _ = preferred.compareExchange(expected: place, desired: next, ordering: .relaxed)
    }

    private static func isLocal(_ request: APIRequest) -> Bool {
        !sharedPaths.contains(where: request.path.hasPrefix)
            && localPaths.contains(where: request.path.hasPrefix)
    }
}

extension ConsulClient {
    /// A client of the first server that responds, for questions that one process must answer.
    func settled() async throws(CommandFailure) -> ConsulClient {
        guard servers.all.count > 1 else { return self }
        _ = try await send(
            .get,
            "/v1/status/leader",
            what: "finding a server",
            accepted: [403, 500]
        )
        var client = self
        client.servers = ServerChoice([servers.current])
        return client
    }

    /// The longest pause within a response. TCP's keep-alive does not see through a proxy.
    var bodySilence: TimeAmount { givenTimeout ?? .seconds(Self.timeoutSeconds) }

    /// Sends a request, and returns what `read` makes of the response. A read moves on to the next
    /// server after any failure, but a write only if it cannot have been received.
    func execute<Value>(
        _ asked: APIRequest,
        upload: HTTPClientRequest.Body? = nil,
        timeout: TimeAmount,
        bodySilence: TimeAmount?,
        read: (HTTPClientResponse) async throws -> Value
    ) async throws(CommandFailure) -> Value {
        await servers.preferReady(for: asked) { await isReady($0) }
        var reasons: [(address: String, text: String)] = []
        var refusal: Value?
        for place in servers.places(for: asked) {
            let request = httpRequest(for: asked, upload: upload, to: servers.all[place])
            var isRepeatable = true
            do {
                let response = try await http.execute(
                    request,
                    timeout: timeout,
                    // A body that is streamed cannot be sent again.
                    redirectsMax: upload == nil ? Self.redirectsMax : 0,
                    bodySilence: bodySilence,
                    didConnect: { isRepeatable = asked.method == .get }
                )
                inquiry?.record(response.headers)
                let value = try await read(response)
                if response.status.code < 500 || asked.accepts(response.status.code) {
                    return value
                }
                refusal = value
            } catch { reasons.append((servers.all[place].text, Self.reason(of: error))) }
            guard !Task.isCancelled else { break }
            servers.leave(place)
            guard isRepeatable else { break }
        }
        if let refusal { return refusal }
        throw .unreachable(
            address: reasons.map(\.address).joined(separator: ", "),
            reason: reasons.map(\.text).joined(separator: ", ")
        )
    }

    /// Consul has no such route, so its 404 counts as ready.
    private func isReady(_ server: ServerAddress) async -> Bool {
        let request = httpRequest(
            for: APIRequest(.get, "/readyz", what: ""),
            upload: nil,
            to: server
        )
        let limit = min(bodySilence, .seconds(CommandLimits.probeSeconds))
        let response = try? await http.execute(request, timeout: limit, redirectsMax: 0)
        return response.map { $0.status.code < 500 } ?? false
    }

    private func httpRequest(
        for asked: APIRequest,
        upload: HTTPClientRequest.Body?,
        to address: ServerAddress
    ) -> HTTPClientRequest {
        var endpoint = endpoint
        endpoint.address = address
        var request = endpoint.httpRequest(for: asked)
        guard let upload else { return request }
        request.headers.add(name: "Transfer-Encoding", value: "chunked")
        request.body = upload
        return request
    }
}
