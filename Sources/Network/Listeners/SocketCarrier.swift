import Glibc
package import NIOCore
package import NIOPosix

/// Carries a connection to another event loop. A channel never changes its loop, so the socket gets
/// a new one, without the handlers of the old.
package struct SocketCarrier: Sendable {
    package typealias Setup = @Sendable (any Channel) throws -> Void
    /// Call it on the old channel's loop, and close that channel before the loop reads again. It
    /// returns nil if nothing was done. If the future fails, the socket is closed with the channel.
    package typealias Carry =
        @Sendable (any Channel, _ to: any EventLoopGroup, _ setup: @escaping Setup) ->
        EventLoopFuture<any Channel>?

    package let carry: Carry

    package init(carry: @escaping Carry) { self.carry = carry }

    /// - Parameter configure: sets the channel's options. Those of the socket stay as they are.
    package static func duplicating(
        configure: @escaping @Sendable (ClientBootstrap) -> ClientBootstrap = { $0 }
    ) -> SocketCarrier {
        SocketCarrier { channel, loops, setup in
            guard DescriptorReserve.hasRoom() else { return nil }
            // This call fails only if the channel is closed.
            let socket = try? channel.pipeline.syncOperations.withUnsafeTransportIfAvailable(
                of: NIOBSDSocket.Handle.self
            ) { fcntl($0, F_DUPFD_CLOEXEC, 0) }
            guard let socket, socket >= 0 else { return nil }
            return configure(ClientBootstrap(group: loops))
                .channelInitializer { channel in
                    channel.eventLoop.makeCompletedFuture { try setup(channel) }
                }
                .withConnectedSocket(socket)
        }
    }
}
