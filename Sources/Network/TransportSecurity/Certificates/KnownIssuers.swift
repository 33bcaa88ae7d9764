/// The CAs through which certificates were admitted. A resumed TLS session shows only its leaf, so
/// they are kept by the name of the CA that has signed the leaf.
struct KnownIssuers {
    private var paths: [String: Set<IssuedName>] = [:]
    private var count = 0
    private let countMax: Int

    init(countMax: Int = SecurityLimits.knownIssuersMax) { self.countMax = countMax }

    /// Beyond the limit, any certificate may depend on any CA.
    private var isIncomplete: Bool { count > countMax }

    /// - Parameter issuer: the subject of the path's lowest CA.
    mutating func insert(_ path: [IssuedName], above issuer: String) {
        for name in path where !isIncomplete && paths[issuer, default: []].insert(name).inserted {
            count += 1
        }
    }

    /// Forgets the paths with a revoked CA.
    /// - Returns: whether a leaf with that issuer may have depended on one; nil if no leaf has.
    mutating func remove(_ revoked: RevocationList) -> ((_ issuer: String) -> Bool)? {
        if isIncomplete {
            self = KnownIssuers(countMax: countMax)
            return { _ in true }
        }
        let ended = paths.filter { $0.value.contains(where: revoked.contains) }
        for (issuer, names) in ended {
            paths[issuer] = nil
            count -= names.count
        }
        return ended.isEmpty ? nil : { ended[$0] != nil }
    }
}
