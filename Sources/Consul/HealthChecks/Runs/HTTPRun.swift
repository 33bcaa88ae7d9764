import Bytes
import LogCommands
import NIOCore

/// Sends an HTTP request, follows redirects, and judges by the status of the last response.
final class HTTPRun: ProbeRun {
    /// Receive buffers start below 1 KiB. Allocating a larger block, such as NIO's default, makes
    /// glibc merge all its small free blocks.
    private static let buffers = AdaptiveRecvByteBufferAllocator(
        minimum: 512,
        initial: 512,
        maximum: 65_536
    )

    private let original: HTTPRequest
    private var request: HTTPRequest
    private let followsRedirects: Bool
    private var requests = 0
    private var connection: ServiceConnection?
    private var exchange: HTTPExchange?

    init(
        _ plan: CheckPlan,
        _ context: ProbeContext,
        _ request: HTTPRequest,
        followsRedirects: Bool
    ) {
        original = request
        self.request = request
        self.followsRedirects = followsRedirects
        super.init(plan, context)
    }

    override func begin() { send() }

    override func release() {
        connection.take()?.close()
        exchange = nil
    }

    private func send() {
        requests += 1
        let tls = request.url.isSecure ? TLSChoice(plan, applicationProtocol: "http/1.1") : nil
        let proxy = context.proxies.proxy(for: request.url).map(route(through:))
        let bytes = proxy?.tunnels == false ? request.encoded(for: proxy?.url) : request.bytes
        let connection = ServiceConnection(context, to: request.url.address, tls, proxy: proxy)
        self.connection = connection
        connection.open(until: deadline) { opened in
            switch opened {
            case .success(let channel): self.send(bytes, on: channel)
            case .failure(let error): self.fail(error.text)
            }
        }
    }

    private func route(through proxy: CheckURL) -> ServiceConnection.Proxy {
        var tls = TLSChoice(plan, applicationProtocol: "http/1.1")
        tls.serverName = ""
        return ServiceConnection.Proxy(
            url: proxy,
            tls: proxy.isSecure ? tls : nil,
            tunnels: request.url.isSecure || proxy.isSOCKS
        )
    }

    private func send(_ bytes: [UInt8], on channel: any Channel) {
        let response = HTTPResponse(
            hasBody: request.hasResponseBody,
            endsAtRedirect: followsRedirects,
            outputBytesMax: plan.outputBytesMax,
            context.limits
        )
        let exchange = HTTPExchange(bytes, response) { self.received($0) }
        self.exchange = exchange
        do {
            try channel.syncOptions?.setOption(.recvAllocator, value: Self.buffers)
            try channel.pipeline.syncOperations.addHandler(exchange)
        } catch {
            fail(NetworkErrorText.reason(error))
        }
    }

    private func received(_ result: Result<HTTPResponse, CheckError>) {
        // A closing connection may still receive.
        if isOver { return }
        switch result {
        case .success(let response) where followsRedirects && response.isRedirect:
            redirect(response)
        case .success(let response): end(outcome(of: response))
        case .failure(let error): fail(error.text)
        }
    }

    private func redirect(_ response: HTTPResponse) {
        guard requests < context.limits.requestsMax else {
            return fail("stopped after \(requests) redirects")
        }
        release()
        do throws(CheckError) {
            request = try request.redirected(response.code, to: response.location)
            send()
        } catch { end(.critical(error.text)) }
    }

    private func fail(_ reason: String) { end(.critical(request.failure(reason).text)) }

    private func outcome(of response: HTTPResponse) -> ProbeOutcome {
        let status: CheckStatus =
            switch response.code {
            case 200...299: .passing
            case 429: .warning
            default: .critical
            }
        let summary = "HTTP \(original.method) \(original.url.text): \(response.status) Output: "
        return ProbeOutcome(status: status, output: Array(summary.utf8) + response.body.bytes)
    }

    override var lateOutcome: ProbeOutcome {
        guard let response = exchange?.response else {
            let reason = connection?.timeoutError.text ?? "i/o timeout"
            return .critical(request.failure(reason).text)
        }
        if response.hasHead { return outcome(of: response) }
        let reason =
            "context deadline exceeded (Client.Timeout exceeded while awaiting headers)"
        return .critical(request.failure(reason).text)
    }
}

/// Sends a request and reads the response.
private final class HTTPExchange: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private(set) var response: HTTPResponse
    private let request: [UInt8]
    private var onEnd: ((Result<HTTPResponse, CheckError>) -> Void)?

    /// - Parameter onEnd: called once.
    init(
        _ request: [UInt8],
        _ response: HTTPResponse,
        _ onEnd: @escaping (Result<HTTPResponse, CheckError>) -> Void
    ) {
        self.request = request
        self.response = response
        self.onEnd = onEnd
    }

    func handlerAdded(context: ChannelHandlerContext) {
        let bytes = ByteBuffer(bytes: request)
        context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = unwrapInboundIn(data)
        do throws(CheckError) {
            try response.read(bytes.readableBytesSpan)
            if response.isComplete { onEnd.take()?(.success(response)) }
        } catch {
            onEnd.take()?(.failure(error))
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        do throws(CheckError) {
            try response.end()
            onEnd.take()?(.success(response))
        } catch {
            onEnd.take()?(.failure(error))
        }
        context.fireChannelInactive()
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if response.hasHead {
            onEnd.take()?(.success(response))
        } else {
            onEnd.take()?(.failure(CheckError(NetworkErrorText.text(error, call: "read"))))
        }
    }
}
