import Listeners
import NIOCore
import NIOPosix
import Platform
import TransportSecurity

/// Errors of connections in the words of Go's net package, without Swift's names of types.
package enum NetworkErrorText {
    private static let otherErrorCharactersMax = 200

    /// Why a connection failed, such as "connection refused".
    package static func reason(_ error: any Error) -> String {
        switch error {
        case let error as IOError: SystemError(code: error.errnoCode).text.lowercased()
        case let error as NIOConnectionError:
            // A host that has only one kind of address fails one of the two lookups.
            (error.connectionErrors.first?.error ?? error.dnsAError ?? error.dnsAAAAError)
                .map(reason) ?? "lookup \(error.host): no such host"
        case let error as SocketAddressError.UnknownHost:
            "lookup \(error.host): \(error.errorDescription.lowercased())"
        case let error as LookupError: reason(ofLookup: error)
        case is SocketAddressError: "invalid address"
        case let error as ChannelError: reason(ofChannel: error)
        case _ where TLSErrorText.isOne(error): "tls: \(TLSErrorText.text(error))"
        default: String("\(error)".prefix(otherErrorCharactersMax))
        }
    }

    private static func reason(ofLookup error: LookupError) -> String {
        if case .noThread(let cause) = error.failure {
            return "lookup \(error.host): \(cause.reason)"
        }
        return "lookup \(error.host): \(error.failure.text)"
    }

    private static func reason(ofChannel error: ChannelError) -> String {
        switch error {
        case .connectTimeout: "i/o timeout"
        case .eof: "EOF"
        case .alreadyClosed, .ioOnClosedChannel, .inputClosed, .outputClosed: "connection closed"
        default: error.description
        }
    }

    /// The reason for the failure. A system error is prefixed with the name of the system call.
    /// - Parameter call: "connect", "read" or "write".
    static func text(_ error: any Error, call: String) -> String {
        error is IOError ? "\(call): \(reason(error))" : reason(error)
    }
}
