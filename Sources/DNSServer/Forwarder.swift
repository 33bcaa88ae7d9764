import DNSProtocol
package import Logging
package import NIOCore

/// Recursors for an agent, which has no catalog: names of other zones go to them, also while no
/// server answers, and so do addresses that the servers do not know. Used on one event loop.
package final class Forwarder {
    private let settings: DNSSettings
    private let recursors: Recursors

    /// - Returns: nil if there are no recursors.
    package init?(
        _ settings: DNSSettings,
        on loop: any EventLoop,
        logger: Logger,
        random: @escaping () -> UInt64
    ) {
        guard !settings.recursors.addresses.isEmpty else { return nil }
        self.settings = settings
        let socket = RecursorSocket(loop: loop, settings: settings)
        recursors = Recursors(settings, loop, logger, random: random, connect: socket.connect)
    }

    /// - Parameters:
    ///   - serversResponse: nil if they were not asked yet.
    ///   - send: gets the message for the client.
    /// - Returns: false if the query is not for recursors; `send` is not called then.
    package func forward(
        _ message: ByteBuffer,
        after serversResponse: ByteBuffer? = nil,
        by transport: DNSLoop.Transport,
        send: @escaping (ByteBuffer) -> Void
    ) -> Bool {
        guard case .query(let query) = Query.read(message.readableBytesSpan), query.isForwardable
        else { return false }
        switch (Zone(of: query.name, settings), serversResponse) {
        case (.foreign, nil): break
        case (.reverse, let response?) where Self.isNegative(response): break
        default: return false
        }
        PendingResponse(query, transport, Response(), nil, recursors, settings)
            .complete { response, _ in send(ByteBuffer(bytes: response)) }
        return true
    }

    /// The response code is the low half of the header's fourth byte (RFC 1035, 4.1.1).
    private static func isNegative(_ response: ByteBuffer) -> Bool {
        response.getInteger(at: response.readerIndex + 3, as: UInt8.self).map { $0 & 15 } != 0
    }
}
