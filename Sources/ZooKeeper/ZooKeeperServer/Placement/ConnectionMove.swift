import Bytes
import Clocks
import Listeners
import LogCommands
import NIOCore
import Replica
import Watches
import ZooKeeperProtocol

/// Moves a connection to another event loop, without its client noticing.
///
/// 1. The connection begins no further request, and sends all that it owes.
/// 2. The other loop makes a twin with the same session and watches. It keeps its events.
/// 3. The connection takes all events up to the twin's index. If there was none, the twin has
///    missed none, and gets the socket and the unparsed bytes. Otherwise the twin is dropped.
struct ConnectionMove {
    /// What a connection needs to be moved.
    struct Ticket: Sendable {
        let carrier: SocketCarrier
        let place: AddressPlace
    }

    private struct Twin: Sendable {
        let connection: NIOLoopBound<ZooKeeperConnection>
        /// The twin gets the events of later entries.
        let index: UInt64

        func drop() { connection.eventLoop.execute { connection.value.close() } }
    }

    private struct TwinClosed: Error {}

    let connection: ZooKeeperConnection

    private var loop: ZooKeeperLoop { connection.loop }

    private var isDrained: Bool {
        let (pipeline, output) = (connection.writes.pipeline, connection.output)
        return pipeline.isEmpty && !pipeline.hasDeferred && output.arrears == nil
            && output.unsentBytes == 0
    }

    private var mayLeave: Bool {
        let (state, channel) = (connection.state, connection.context?.channel)
        // Only test channels lack this option, and they buffer nothing.
        let unsent = try? channel?.syncOptions?.getOption(.bufferedWritableBytes)
        let session = connection.client.session
        return state.phase == .open && !state.closesWhenSent && unsent ?? 0 == 0
            && !session.isReadOnly
            && session.renewals.mayMove(timeout: session.timeout, now: loop.now, on: loop.renewals)
    }

    /// Offers a draining connection to its destination, if nothing is in progress any more.
    func offerIfDrained() {
        guard let ticket = connection.ticket, isDrained else { return }
        guard mayLeave else { return callOff() }
        guard let watches = connection.watches.all(bytesMax: PlacementLimits.movedWatchBytesMax)
        else {
            connection.placement.settle()
            return callOff()
        }
        let phase = connection.placement.offer()
        let offer = Offer(
            ticket: ticket,
            placement: connection.placement,
            identity: connection.client.identity,
            statistics: connection.meter.statistics,
            watches: watches,
            index: loop.replica.deliveredIndex
        )
        let frontEnd = connection.frontEnd
        let target = frontEnd.loops[connection.placement.destination]
        let source = NIOLoopBound(connection, eventLoop: loop.eventLoop)
        target.eventLoop.execute {
            let twin = Self.makeTwin(for: offer, on: target.value, of: frontEnd)
            source.eventLoop.execute {
                ConnectionMove(connection: source.value).conclude(phase, with: twin)
            }
        }
    }

    /// Lets the connection go on where it is.
    func callOff() {
        connection.placement.callOff()
        let source = NIOLoopBound(connection, eventLoop: loop.eventLoop)
        loop.eventLoop.execute { source.value.resumeIfStalled() }
    }

    private static func makeTwin(
        for offer: Offer,
        on loop: ZooKeeperLoop,
        of frontEnd: ZooKeeperFrontEnd
    ) -> Twin? {
        let twin = ZooKeeperConnection(loop: loop, frontEnd: frontEnd, subject: nil)
        var made: Twin?
        twin.withView {
            // A connection that holds the session here is the client's newer one.
            guard !loop.isRetiring, !loop.replica.isBound(offer.identity.session.id),
                loop.replica.deliveredIndex >= offer.index
            else { return }
            twin.ticket = offer.ticket
            twin.placement = offer.placement.moved(into: loop.window)
            twin.continueSession(of: offer.identity, offer.statistics)
            guard twin.watches.add(offer.watches) else { return twin.close() }
            let bound = NIOLoopBound(twin, eventLoop: loop.eventLoop)
            made = Twin(connection: bound, index: loop.replica.deliveredIndex)
        }
        return made
    }

    private func conclude(_ offered: Placement.Phase, with twin: Twin?) {
        var isGone = false
        connection.withView {
            guard let twin, connection.placement.phase == offered, isDrained, mayLeave,
                loop.replica.deliveredIndex >= twin.index
            else { return }
            isGone = handOver(to: twin.connection)
        }
        guard !isGone else { return }
        twin?.drop()
        if connection.placement.phase == offered { callOff() }
    }

    /// If this fails later, the client loses its connection, and resumes its session with another.
    private func handOver(to twin: NIOLoopBound<ZooKeeperConnection>) -> Bool {
        guard let ticket = connection.ticket, let channel = connection.context?.channel else {
            return false
        }
        let input = connection.input
        let opening = ticket.carrier.carry(channel, twin.eventLoop) { channel in
            guard twin.value.state.phase != .closed else { throw TwinClosed() }
            try channel.pipeline.syncOperations.addHandler(twin.value)
            twin.value.arrived(with: input)
        }
        guard let opening else { return false }
        ticket.place.hold(until: opening.flatMap(\.closeFuture))
        opening.whenFailure { _ in twin.value.close() }
        loop.traffic.connectionsMoved += 1
        connection.close()
        return true
    }
}

/// What a twin is made from.
///
/// `@unchecked Sendable`: the identity may refer to the context of an unfinished Kerberos
/// exchange. Only requests use that, and only one of the two connections handles any.
private struct Offer: @unchecked Sendable {
    let ticket: ConnectionMove.Ticket
    let placement: Placement
    let identity: ZooKeeperClient.Identity
    let statistics: ConnectionStatistics
    let watches: [(kind: WatchKind, path: ByteString)]
    let index: UInt64
}
