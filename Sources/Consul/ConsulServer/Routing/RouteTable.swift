import Bytes

/// Finds the endpoint of a path as Go's ServeMux does: by the exact path, or by the longest prefix
/// that ends in a slash.
enum RouteTable {
    enum Match: Equatable {
        /// `suffixStart`: where the rest of the path begins.
        case found(Endpoint, suffixStart: Int)
        /// The path of a subtree without its slash, which is redirected (301).
        case needsSlash
        /// An empty path.
        case none
    }

    static func match(_ path: [UInt8]) -> Match {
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

    /// Paths as in Consul's metrics ("v1.kv._"), by the endpoint's index; nil if several paths
    /// share an endpoint.
    static let metricNames: [String?] = Routes.all.map { route in
        guard route.paths.count == 1 else { return nil }
        let parts = route.paths[0].split(separator: "/", omittingEmptySubsequences: false)
        return parts.dropFirst().map { $0.isEmpty ? "_" : String($0) }.joined(separator: ".")
    }

    private static let keyPrefix = Array("/v1/kv/".utf8)
    private static let keys = endpoints[ByteString(keyPrefix)] ?? .root

    private static let endpoints: [ByteString: Endpoint] = {
        var endpoints: [ByteString: Endpoint] = [:]
        for (index, route) in Routes.all.enumerated() {
            for path in route.paths {
                let other = endpoints.updateValue(Endpoint(index: index), forKey: ByteString(path))
                precondition(other == nil, "two rows have the path \(path)")
            }
        }
        return endpoints
    }()
}
