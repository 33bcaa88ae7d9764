/// One header of a request or a response.
public struct HeaderField: Equatable, Sendable {
    public let name: String
    public let value: String

    public init(_ name: String, _ value: String) {
        self.name = name
        self.value = value
    }

    /// Forbids a browser to guess another content type.
    public static let noSniffing = HeaderField("X-Content-Type-Options", "nosniff")
}
