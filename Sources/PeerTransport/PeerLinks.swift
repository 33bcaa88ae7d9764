package import Logging
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import PeerProtocol
package import Raft
package import RaftStore
package import Replica
import Synchronization

/// The connections between the nodes of a cluster.
///
/// Each node connects to every other one, and sends on the connection that it opened. Lost
/// connections are reopened, with the host name resolved again, and reported to both sides, since
/// messages may be lost. An event loop of their own keeps clients from delaying heartbeats;
/// snapshots have connections and a thread of their own. The module decides nothing about the
/// cluster, and queues no message: what a peer cannot accept now is dropped.
///
/// Map: `PeerLinks` sends for the replica. `OutboundPeerConnection` is a connection that this node
/// opened, `InboundPeerHandler` one that it accepted, `Dialler` opens them, `PeerRequests` has
/// single requests, `FrameWriter` sends frames, `FrameDecoder` finds them. `SnapshotSender` and
/// `SnapshotReceiver` transfer snapshots. `PeerHandshakePolicy` accepts or rejects peers, and
/// `PeerSecurity` adds TLS.
package final class PeerLinks: ReplicaPeers, Sendable {
    private let group: MultiThreadedEventLoopGroup
    private let loop: any EventLoop
    private let shared: Shared
    private let links = NIOLockedValueBox<[NodeID: OutboundPeerConnection]>([:])
    private let listener = NIOLockedValueBox<(any Channel)?>(nil)

    /// Shared by all connections.
    struct Shared: Sendable {
        let policy: PeerHandshakePolicy
        let security: PeerSecurity
        let limits: PeerLimits
        let snapshots: SnapshotStore?
        let deliver: @Sendable (PeerDelivery) -> Void
        let pool: NIOThreadPool
        let unidentified: UnidentifiedConnections
        /// Transfers started per peer. Only the newest one reports its end.
        let transfers = NIOLockedValueBox<[NodeID: UInt64]>([:])
        /// The transfer in progress; a newer offer replaces it.
        let receiving = NIOLockedValueBox<SnapshotReceiver?>(nil)
        let logger: Logger
    }

    /// - Parameters:
    ///   - snapshots: nil during the bootstrap.
    ///   - deliver: receives what peers send; called on the links' event loop or thread.
    package init(
        policy: PeerHandshakePolicy,
        security: PeerSecurity,
        limits: PeerLimits = PeerLimits(),
        snapshots: SnapshotStore?,
        logger: Logger,
        deliver: @escaping @Sendable (PeerDelivery) -> Void
    ) {
        group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        loop = group.next()
        let pool = NIOThreadPool(numberOfThreads: 1)
        pool.start()
        shared = Shared(
            policy: policy,
            security: security,
            limits: limits,
            snapshots: snapshots,
            deliver: deliver,
            pool: pool,
            unidentified: UnidentifiedConnections(perAddressMax: limits.unidentifiedPerAddressMax),
            logger: logger
        )
    }

    /// Accepts peers' connections.
    /// - Returns: the port, which the system chooses if `port` is 0.
    package func listen(host: String, port: Int) async throws -> Int {
        let shared = self.shared
        let channel = try await ServerBootstrap(group: group)
            .serverChannelOption(.backlog, value: 256)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelOption(.socketOption(.so_keepalive), value: 1)
            .childChannelOption(PeerSocket.keepIdle, value: PeerSocket.keepSeconds)
            .childChannelOption(PeerSocket.keepInterval, value: PeerSocket.keepSeconds)
            .childChannelOption(.maxMessagesPerRead, value: 16)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try shared.unidentified.admit(channel)
                    try shared.security.receive(channel) { certificate in
                        InboundPeerHandler(shared: shared, certificate: certificate)
                    }
                }
            }
            .bind(host: host, port: port).get()
        listener.withLockedValue { $0 = channel }
        return channel.localAddress?.port ?? port
    }

    /// Connects to these peers, and disconnects others.
    package func connect(to peers: [PeerAddress]) {
        let wanted = peers.filter { $0.node != shared.policy.node }
        let ended = links.withLockedValue { links in
            var ended: [OutboundPeerConnection] = []
            for node in links.keys.sorted() where !wanted.contains(where: { $0.node == node }) {
                if let link = links.removeValue(forKey: node) { ended.append(link) }
            }
            for peer in wanted {
                if let link = links[peer.node] {
                    link.move(to: peer)
                } else {
                    let link = OutboundPeerConnection(peer, on: loop, shared)
                    links[peer.node] = link
                    link.start()
                }
            }
            return ended
        }
        for link in ended { link.stop() }
    }

    package func stop() async throws {
        let channel = listener.withLockedValue { $0.take() }
        for link in links.withLockedValue({ Array($0.values) }) { link.stop() }
        links.withLockedValue { $0.removeAll() }
        try await channel?.close()
        try await group.shutdownGracefully()
        try await shared.pool.shutdownGracefully()
    }

    // MARK: Sending

    /// Sends Raft's messages. Those that cannot be sent now are dropped; Raft repeats them.
    package func send(_ messages: [Message]) {
        var rest = messages[...]
        while let first = rest.first {
            // Usually all are for one peer, or one for each.
            let same = rest.filter { $0.to == first.to }
            rest = same.count == rest.count ? [] : rest.filter { $0.to != first.to }[...]
            guard let writer = link(to: first.to)?.writer else { continue }
            for frame in Self.frames(same, bytesMax: shared.limits.messagesBytesMax) {
                writer.write(PeerFrame.messages(frame).encoded())
            }
        }
    }

    /// Groups messages into frames of limited size. A peer receives nothing before a frame is
    /// complete, so on a slow link a large one would look like a silent leader.
    static func frames(_ messages: [Message], bytesMax: Int) -> [[Message]] {
        var frames: [[Message]] = []
        var bytes = 0
        for message in messages {
            var weight = 0
            if case .append(let append) = message.body {
                for entry in append.entries { weight += entry.weightBytes }
            }
            if frames.isEmpty || bytes + weight > bytesMax {
                frames.append([])
                bytes = 0
            }
            frames[frames.count - 1].append(message)
            bytes += weight
        }
        return frames
    }

    package func send(_ requests: ForwardedRequests, to leader: NodeID) {
        guard let writer = link(to: leader)?.writer else { return shared.deliver(.lost(leader)) }
        writer.write(PeerFrame.requests(requests).encoded())
    }

    package func send(_ responses: [ForwardResponse], to peer: NodeID) {
        link(to: peer)?.writer?.hold(PeerFrame.responses(responses).encoded())
    }

    package func flush(to peer: NodeID) { link(to: peer)?.writer?.flush() }

    /// Dropped if the peer is not connected; the next report replaces it.
    package func send(_ report: DigestReport, to leader: NodeID) {
        link(to: leader)?.sendState(.digestReport(report))
    }

    package func send(_ reply: DigestReply, to member: NodeID) {
        link(to: member)?.sendState(.digestReply(reply))
    }

    /// Sends a snapshot; `PeerDelivery.snapshotSent` reports the end.
    package func stream(_ transfer: SnapshotTransfer) {
        guard let address = links.withLockedValue({ $0[transfer.to]?.address }) else {
            return shared.deliver(.snapshotSent(to: transfer.to, succeeded: false))
        }
        SnapshotSender.start(transfer, to: address, group: group, shared)
    }

    private func link(to node: NodeID) -> OutboundPeerConnection? {
        links.withLockedValue { $0[node] }
    }
}
