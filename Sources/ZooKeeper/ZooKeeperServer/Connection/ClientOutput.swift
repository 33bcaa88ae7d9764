import Listeners
import NIOCore

/// What a client is sent: what is being written, and what its channel has not sent yet.
final class ClientOutput {
    private let client: ZooKeeperClient
    private let loop: ZooKeeperLoop
    /// Replies and events that are not handed to the channel yet.
    private var replies = ReplyBuffer()
    /// Whether the channel has room, as it last reported. Asking it for each request would be
    /// slower.
    var isWritable = true
    private var backlog = Backlog()
    /// The memory reserved for a long response, until the channel has room again.
    private var memory: ReservedMemory

    init(of client: ZooKeeperClient) {
        self.client = client
        loop = client.loop
        memory = ReservedMemory(of: loop.settings.responseMemory)
    }

    /// What was written and not handed to the channel.
    var unsentBytes: Int { replies.count }

    /// Has `body` write replies or events. It must not call what writes or sends by itself.
    @discardableResult
    func write<Result>(_ body: (inout ReplyBuffer) -> Result) -> Result {
        if !replies.isLent { replies.lend(loop.takeBuffer()) }
        return body(&replies)
    }

    func reserve(bytes: Int) -> Bool { memory.grow(to: bytes, for: client.address) }

    func release() { memory.shrink(to: 0) }

    func send(by context: ChannelHandlerContext) {
        guard unsentBytes > 0 else { return }
        var bytes = replies.drain()
        backlog.add(bytes.readableBytes, isFull: !isWritable)
        context.writeAndFlush(NIOAny(bytes), promise: nil)
        loop.giveBack(&bytes)
    }

    func sendLast(by context: ChannelHandlerContext) -> EventLoopFuture<Void> {
        context.writeAndFlush(NIOAny(replies.drain()))
    }

    /// Finds a client that takes nothing of what was sent, or that events pile up for.
    func checkBacklog(of channel: @autoclosure () -> (any Channel)?) -> Backlog.Action {
        if isWritable {
            if memory.isCounted { memory.shrink(to: unsentBytes) }
            backlog.clear()
            return .wait
        }
        guard let channel = channel() else { return .wait }
        // A channel without the option is a test's, which holds nothing back.
        let unsent = try? channel.syncOptions?.getOption(.bufferedWritableBytes)
        if let unsent { memory.shrink(to: unsent + unsentBytes) }
        return backlog.check(unsentBytes: unsent, at: loop.now, loop.limits)
    }
}
