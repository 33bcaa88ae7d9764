package import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1

/// A server, with the headers and parameters that all requests to it carry.
package struct ServerEndpoint: Sendable, CustomReflectable {
    package var address: ServerAddress
    /// The ACL token's secret, which is empty if there is no token.
    var token: String
    /// USER:PASSWORD of ZooKeeper's digest identities.
    package var znodeAuth: [String] = []
    /// USER:PASSWORD for a proxy that asks for basic authentication.
    package var basicAuth: String?
    package var scope: APIRequest.Query = []
    /// Whether any server may answer reads that do not ask for consistency.
    package var readsStale = false

    package init(_ address: ServerAddress, token: String) {
        self.address = address
        self.token = token
    }

    package var hasToken: Bool { !token.isEmpty }

    /// Keeps the secrets out of a dump of the client.
    package var customMirror: Mirror { Mirror(self, children: ["address": address.text]) }

    package func httpRequest(for request: APIRequest) -> HTTPClientRequest {
        var result = HTTPClientRequest(url: url(for: request))
        result.method = HTTPMethod(rawValue: request.method.rawValue)
        result.body = request.body.map { .bytes(ByteBuffer(bytes: $0)) }
        func add(_ name: String, _ value: String) { result.headers.add(name: name, value: value) }
        func base64(_ text: String) -> String { Data(text.utf8).base64EncodedString() }
        if address.isSocket { add("Host", "localhost") }
        add("User-Agent", "roost")
        // A well-compressed listing would exceed the HTTP client's decompression limit.
        add("Accept-Encoding", "identity")
        if hasToken { add("X-Consul-Token", token) }
        for pair in znodeAuth { add("X-Roost-Znode-Auth", "digest " + base64(pair)) }
        if let pair = basicAuth {
            add("Authorization", "Basic " + base64(pair.contains(":") ? pair : pair + ":"))
        }
        return result
    }

    private func url(for request: APIRequest) -> String {
        var query = request.query + scope
        if readsStale, request.method == .get, !query.contains(where: { $0.0 == "consistent" }) {
            query.append(("stale", nil))
        }
        let mark = query.isEmpty ? "" : request.path.contains("?") ? "&" : "?"
        let parts = query.map { name, value in
            value.map { "\(name)=\(APIRequest.escaped($0))" } ?? name
        }
        return address.base + request.path + mark + parts.joined(separator: "&")
    }
}
