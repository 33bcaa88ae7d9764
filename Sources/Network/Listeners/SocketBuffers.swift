import Glibc
import NIOCore
package import NIOPosix
import Platform

extension ServerBootstrap {
    /// Caps the socket buffers if memory is scarce; connections inherit the options. Linux lets a
    /// throttled or stalled client's buffers grow to megabytes, and charges the container.
    package func limitingSocketBuffers() -> ServerBootstrap {
        let memory = MemoryBudget.process
        guard memory.isScarce else { return self }
        let bytes = SocketOptionValue(memory.share(for: .connection))
        let unsent = NIOBSDSocket.Option(rawValue: TCP_NOTSENT_LOWAT)
        return serverChannelOption(.socketOption(.so_rcvbuf), value: bytes)
            .serverChannelOption(.tcpOption(unsent), value: bytes)
    }
}
