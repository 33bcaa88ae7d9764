/// An endpoint of the HTTP API: the position of its row in `Routes.all`, and so trivial to copy.
struct Endpoint: Equatable {
    let index: Int

    /// Also every path that is not served.
    static let root = Endpoint(index: 0)

    /// Allowed methods; nil: any.
    var methods: Methods? { Routes.all[index].methods }

    var flags: Route.Flags { Routes.all[index].flags }

    var bodyKind: BodyLimit.Kind { Routes.all[index].body }

    /// The path that names it in logs and traces.
    var path: String { Routes.all[index].paths.min() ?? "" }

    /// Whether the rest of the path may be a secret.
    var hasSecretSuffix: Bool { flags.contains(.acl) }
}

/// A set of HTTP methods.
struct Methods: OptionSet {
    let rawValue: UInt8

    static let get = Methods(rawValue: 1)
    static let put = Methods(rawValue: 2)
    static let delete = Methods(rawValue: 4)
    static let post = Methods(rawValue: 8)

    /// The value of the Allow header. OPTIONS is always allowed.
    var allowed: String {
        let names: [(Methods, String)] = [
            (.get, "GET"), (.put, "PUT"), (.delete, "DELETE"), (.post, "POST"),
        ]
        return "OPTIONS," + names.filter { contains($0.0) }.map(\.1).joined(separator: ",")
    }
}
