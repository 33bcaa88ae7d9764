import NIOCore

/// What a client is sent: what is being written, and what its channel has not sent yet.
struct ClientOutput {
    /// Replies and events that are not handed to the channel yet.
    var replies = ReplyBuffer()
    /// As the channel last reported; asking it for each request costs more.
    var isWritable = true
    private var backlog = Backlog()

    mutating func takeReplies() -> ByteBuffer {
        let bytes = replies.drain()
        backlog.add(bytes.readableBytes, isFull: !isWritable)
        return bytes
    }

    mutating func channelHasRoom() { backlog.clear() }

    /// Called now and then while the channel is full.
    /// - Parameter unsentBytes: what the channel still has; nil: it does not say.
    mutating func check(
        unsentBytes: Int?,
        at now: Int64,
        _ limits: ZooKeeperLimits
    ) -> Backlog.Action {
        backlog.check(unsentBytes: unsentBytes, at: now, limits)
    }
}
