import Bytes
import GoFormats
import HTTP
import HealthChecks
package import NIOCore
import NIOPosix
import Platform

/// The HTTP API of this process. A watch is its client over a pair of sockets, so it gets the
/// answers and the access control of any client, whichever ports are open and whatever they demand.
package struct OwnAPI: Sendable {
    fileprivate let loops: any EventLoopGroup
    fileprivate let serve: @Sendable (any Channel) throws -> Void

    /// - Parameter serve: adds the handlers of a client's connection, on one of the `loops`.
    package init(loops: any EventLoopGroup, serve: @escaping @Sendable (any Channel) throws -> Void)
    {
        self.loops = loops
        self.serve = serve
    }
}

/// What a watch needs of a response.
package struct WatchResponse: Equatable {
    var status: Int
    var index: UInt64
    var contentHash: String
    var body: [UInt8]

    package init(status: Int, index: UInt64 = 0, contentHash: String = "", body: [UInt8] = []) {
        self.status = status
        self.index = index
        self.contentHash = contentHash
        self.body = body
    }
}

extension WatchResponse {
    /// Fails if the head is incomplete. A truncated body is noticed later, as invalid JSON.
    /// - Parameter bytes: all that this process has answered to a request of HTTP/1.0.
    init?(_ bytes: [UInt8]) {
        var parser = ResponseParser(from: .api)
        guard let head = try? parser.parse(bytes.rawSpan) else { return nil }
        self.init(
            status: head.status,
            index: head.index ?? 0,
            contentHash: String(decoding: bytes[head.contentHash], as: UTF8.self),
            body: Array(bytes[head.byteCount...])
        )
    }
}

/// One GET of `OwnAPI`, on a connection of its own. Use it on its event loop only.
final class OwnQuery: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let request: String
    private var done: ((Result<WatchResponse, DecodeError>) -> Void)?
    private var channel: (any Channel)?
    private var received: [UInt8] = []

    /// - Parameter done: called once unless it is cancelled, perhaps before `start` returns.
    init(
        target: String,
        token: String,
        done: @escaping (Result<WatchResponse, DecodeError>) -> Void
    ) {
        let field = token.isEmpty ? "" : "X-Consul-Token: \(token)\r\n"
        request = "GET \(target) HTTP/1.0\r\nHost: localhost\r\n\(field)\r\n"
        self.done = done
    }

    func start(at api: OwnAPI, on loop: any EventLoop) {
        let ends: (first: Int32, second: Int32)
        do throws(SystemError) { ends = try SocketPair.open() } catch { return fail(error.text) }
        // If this end fails, the other one sees it closed.
        _ = ClientBootstrap(group: api.loops)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try api.serve(channel) }
            }
            .withConnectedSocket(ends.first)
        let query = NIOLoopBound(self, eventLoop: loop)
        ClientBootstrap(group: loop)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(query.value)
                }
            }
            .withConnectedSocket(ends.second)
            .whenFailure { query.value.fail("\($0)") }
    }

    func cancel() {
        done = nil
        channel.take()?.close(promise: nil)
    }

    private func fail(_ reason: String) {
        let done = self.done
        cancel()
        done?(.failure(DecodeError(reason)))
    }

    // MARK: Channel

    func channelActive(context: ChannelHandlerContext) {
        guard done != nil else { return context.close(promise: nil) }
        channel = context.channel
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: request)), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        received.append(contentsOf: unwrapInboundIn(data).readableBytesView)
        guard received.count > WatchLimits.responseBytesMax else { return }
        fail("the result has more than \(WatchLimits.responseBytesMax) bytes")
    }

    func channelInactive(context: ChannelHandlerContext) {
        channel = nil
        guard let response = WatchResponse(received) else { return fail("no response") }
        done.take()?(.success(response))
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        fail(NetworkErrorText.reason(error))
    }
}
