/// An endpoint of the HTTP API: the position of its row in a `RouteTable`, with the columns that
/// each request needs. It fits a word, and is trivial to copy.
struct Endpoint: Equatable {
    private let position: UInt16
    let flags: Route.Flags
    /// Allowed methods; nil: any.
    let methods: Methods?
    let bodyKind: BodyLimit.Kind

    /// Also every path that is not served.
    static let root = Endpoint(Routes.all[0], index: 0)

    init(_ route: Route, index: Int) {
        position = UInt16(index)
        flags = route.flags
        methods = route.methods
        bodyKind = route.body
    }

    var index: Int { Int(position) }

    var isRoot: Bool { position == 0 }

    /// Whether the rest of the path may be a secret.
    var hasSecretSuffix: Bool { flags.contains(.acl) }
}

/// A set of HTTP methods.
package struct Methods: OptionSet, Sendable {
    package let rawValue: UInt8

    package init(rawValue: UInt8) { self.rawValue = rawValue }

    package static let get = Methods(rawValue: 1)
    package static let put = Methods(rawValue: 2)
    package static let delete = Methods(rawValue: 4)
    package static let post = Methods(rawValue: 8)

    /// The value of the Allow header. OPTIONS is always allowed.
    var allowed: String {
        let names: [(Methods, String)] = [
            (.get, "GET"), (.put, "PUT"), (.delete, "DELETE"), (.post, "POST"),
        ]
        return "OPTIONS," + names.filter { contains($0.0) }.map(\.1).joined(separator: ",")
    }
}
