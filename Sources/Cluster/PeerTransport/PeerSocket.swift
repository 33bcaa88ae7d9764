import NIOCore

/// Socket options that NIO does not name. Keep-alive and the user timeout detect a peer whose
/// machine lost power.
enum PeerSocket {
    private static let tcp = SocketOptionLevel(6)
    static let keepIdle = ChannelOptions.Types.SocketOption(level: tcp, name: SocketOptionName(4))
    static let keepInterval = ChannelOptions.Types.SocketOption(
        level: tcp,
        name: SocketOptionName(5)
    )
    static let userTimeout = ChannelOptions.Types.SocketOption(
        level: tcp,
        name: SocketOptionName(18)
    )
    static let keepSeconds: ChannelOptions.Types.SocketOption.Value = 5
}
