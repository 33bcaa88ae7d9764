/// The wire format of Consul's HTTP API: JSON as in Go's encoding/json, durations, numbers and URLs
/// as in Go's standard library, bodies, and error texts.
///
/// The module is pure: bytes in, values or bytes out. It does no I/O, reads no clock, and knows
/// neither connections nor the state. `ConsulLimits` limits every parser.
///
/// Map: `JSON` (parser, writer, indenter), `Go` (strconv, time.Duration, net/url, base64), `HTTP`
/// (paths, parameters, heads), `Models` (bodies of requests and responses), `Filter` (the language
/// of `?filter=`, go-bexpr), `Objects` (prepared queries, their templates, config entries).
///
/// `DecodeError` is the error of an invalid body or parameter, in the words of Go or Consul.
public struct DecodeError: Error, Equatable, Sendable {
    public let text: String

    public init(_ text: String) {
        self.text = text
    }
}

/// The version of Consul that clients are told.
public enum ConsulVersion {
    /// Clients derive from it what a server can do. It is the version whose newest field is served
    /// (a service's `Ports`), and below 2, since some clients accept only versions of 1.
    public static let reported = "1.22.0"
}
