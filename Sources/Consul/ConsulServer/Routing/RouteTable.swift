import Bytes

/// Finds the endpoint of a path as Go's ServeMux does: by the exact path, or by the longest prefix
/// that ends in a slash. Each event loop has its own.
final class RouteTable {
    enum Match: Equatable {
        /// `suffixStart`: where the rest of the path begins.
        case found(Endpoint, suffixStart: Int)
        /// The path of a subtree without its slash, which is redirected (301).
        case needsSlash
        /// An empty path.
        case none
    }

    let rows: [Route]
    /// By the endpoint's index.
    private(set) lazy var limitedNames = rows.map(LimitedOperation.names(of:))
    private(set) lazy var isServedToAgents = rows.map(AgentAccess.serves)
    private let endpoints: [ByteString: Endpoint]
    private let keyPrefix = Array("/v1/kv/".utf8)
    private let keys: Endpoint

    /// - Parameter rows: they begin with `Routes.all`.
    init(_ rows: [Route]) {
        var endpoints: [ByteString: Endpoint] = [:]
        for (index, route) in rows.enumerated() {
            let endpoint = Endpoint(route, index: index)
            for path in route.paths {
                let other = endpoints.updateValue(endpoint, forKey: ByteString(path))
                precondition(other == nil, "two rows have the path \(path)")
            }
        }
        self.rows = rows
        self.endpoints = endpoints
        keys = endpoints[ByteString(keyPrefix)] ?? .root
    }

    func match(_ path: [UInt8]) -> Match {
        // The most frequent path, without hashing.
        if path.count >= keyPrefix.count, path[..<keyPrefix.count].elementsEqual(keyPrefix) {
            return .found(keys, suffixStart: keyPrefix.count)
        }
        if let endpoint = endpoints[ByteString(path)] {
            return .found(endpoint, suffixStart: path.count)
        }
        var end = path.count
        // The root's path is a prefix of all, and comes after the redirection.
        while let slash = path[..<end].lastIndex(of: UInt8(ascii: "/")), slash > 0 {
            let prefix = ByteString(Array(path[...slash]))
            if let endpoint = endpoints[prefix] { return .found(endpoint, suffixStart: slash + 1) }
            end = slash
        }
        if path.isEmpty { return .none }
        if endpoints[ByteString(path + [UInt8(ascii: "/")])] != nil { return .needsSlash }
        return .found(.root, suffixStart: 1)
    }

    func path(of endpoint: Endpoint) -> String { rows[endpoint.index].name }
}
