import Commands
import Glibc
import Logging
import NIOCore
import NIOPosix
import PeerProtocol
import Raft
import Synchronization

/// The connection to one peer that this node opened; reopened when it is lost.
///
/// `@unchecked Sendable`: mutable state is used only on `loop`, except what has a lock.
final class OutboundPeerConnection: @unchecked Sendable {
    private let loop: any EventLoop
    private let shared: PeerLinks.Shared
    private let currentAddress: Mutex<PeerAddress>
    private let node: NodeID
    /// Nil while the peer is not connected.
    private let currentWriter = Mutex<FrameWriter?>(nil)

    private var comparesStates = false
    private var isStopped = false
    private var delay: Int64
    private var lastFailure = ""
    /// Since the peer was last reported dead.
    private var wasReached = false

    init(
        _ peer: PeerAddress,
        on loop: any EventLoop,
        _ shared: PeerLinks.Shared
    ) {
        self.loop = loop
        self.shared = shared
        node = peer.node
        currentAddress = Mutex(peer)
        delay = shared.limits.redialMilliseconds
    }

    var address: PeerAddress { currentAddress.withLock { $0 } }
    var writer: FrameWriter? { currentWriter.withLock { $0 } }

    func start() { loop.execute { self.dial() } }

    func move(to peer: PeerAddress) {
        let isMoved = currentAddress.withLock { currentAddress in
            defer { currentAddress = peer }
            return currentAddress != peer
        }
        guard isMoved else { return }
        loop.execute { self.writer?.channel.close(promise: nil) }
    }

    /// Reports the peer as lost at once, and nothing afterwards, since another connection may reach
    /// it by then.
    func stop() {
        loop.execute {
            self.isStopped = true
            // Closing a TLS channel may take a second.
            guard let writer = self.currentWriter.withLock({ $0.take() }) else { return }
            writer.channel.close(promise: nil)
            self.reportLost()
        }
    }

    /// For frames about digests, which older versions do not understand.
    func sendState(_ frame: PeerFrame) {
        loop.execute { if self.comparesStates { self.writer?.write(frame.encoded()) } }
    }

    // MARK: Dialling

    private func dial() {
        guard !isStopped else { return }
        let address = self.address
        let hello = shared.policy.hello(to: node, for: .messages)
        Dialler.connect(to: address, hello, on: loop, shared) { _ in
            OutboundPeerHandler()
        }.whenComplete { result in
            switch result {
            case .success(let reached):
                self.comparesStates = reached.welcome.comparesStates
                self.connected(reached.channel, reached.welcome.levels)
            case .failure(let error):
                guard !self.isStopped else { return }
                if self.wasReached, Self.isRefusal(error) { self.died() }
                if Self.isRemoval(error) { self.shared.deliver(.removed(by: self.node)) }
                self.failed("\(error)")
            }
        }
    }

    private func connected(_ channel: any Channel, _ levels: ClosedRange<ClusterLevel>) {
        guard !isStopped else { return channel.close(promise: nil) }
        let writer = FrameWriter(channel, isEncrypted: shared.security.dialsWithTLS, shared.limits)
        currentWriter.withLock { $0 = writer }
        delay = shared.limits.redialMilliseconds
        lastFailure = ""
        wasReached = true
        let address = self.address
        shared.logger.info(
            "connected to peer",
            metadata: ["peer": "\(address.name)", "address": "\(address.text)"]
        )
        shared.deliver(.reached(node, levels))
        channel.closeFuture.whenComplete { _ in self.disconnected() }
    }

    private func disconnected() {
        guard !isStopped else { return }
        currentWriter.withLock { $0 = nil }
        reportLost()
        shared.logger.info("lost connection to peer", metadata: ["peer": "\(address.name)"])
        dialLater()
    }

    private func reportLost() {
        shared.deliver(.unreached(node))
        shared.deliver(.lost(node))
    }

    private func died() {
        wasReached = false
        shared.deliver(.died(node))
    }

    /// Whether the peer's machine refused the connection, so that no process listens there.
    private static func isRefusal(_ error: any Error) -> Bool {
        guard let error = error as? NIOConnectionError else { return false }
        return !error.connectionErrors.isEmpty
            && error.connectionErrors.allSatisfy {
                ($0.error as? IOError)?.errnoCode == ECONNREFUSED
            }
    }

    private static func isRemoval(_ error: any Error) -> Bool {
        guard case .refused(let refusal)? = error as? DialError else { return false }
        return refusal.reason == .notMember
    }

    private func failed(_ reason: String) {
        shared.deliver(.unreached(node))
        if reason != lastFailure {
            lastFailure = reason
            let address = self.address
            shared.logger.warning(
                "failed to connect to peer, retrying",
                metadata: [
                    "peer": "\(address.name)", "address": "\(address.text)",
                    "reason": "\(reason)",
                ]
            )
        }
        dialLater()
    }

    private func dialLater() {
        loop.scheduleTask(in: .milliseconds(delay)) { self.dial() }
        delay = min(delay * 2, shared.limits.redialMillisecondsMax)
    }
}

/// Closes an outbound connection on any input: peers send nothing on it after their greeting.
private final class OutboundPeerHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        context.close(promise: nil)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        context.close(promise: nil)
    }
}
