import NIOCore
import NIOPosix
import Platform

/// Errors of sockets for messages and the log. NIO describes them with the names of its functions
/// and types, which tell an operator nothing.
package enum SocketErrorText {
    /// Describes NIO's errors in plain words. Any other error keeps its own description.
    package static func text(_ error: any Error) -> String {
        switch error {
        case let error as IOError: SystemError(code: error.errnoCode).text
        case let error as NIOConnectionError:
            error.connectionErrors.first.map { text($0.error) } ?? "unknown host \(error.host)"
        case let error as SocketAddressError.UnknownHost: "unknown host \(error.host)"
        case SocketAddressError.unixDomainSocketPathTooLong: "the socket's path is too long"
        case is SocketAddressError: "invalid address"
        case ChannelError.connectTimeout: "no response"
        case is ChannelError: "connection closed"
        case is EventLoopError: "shutting down"
        case is CancellationError: "cancelled"
        default: "\(error)"
        }
    }
}
