import Bytes
import LogCommands
import MetricTypes
import NIOCore
import Replica
import Watches
import ZooKeeperProtocol

/// One event loop's part of a response to a four-letter word.
struct LoopSnapshot: Sendable {
    /// What is collected besides the counts: a loop may have many connections and watches.
    struct Scope: OptionSet, Sendable {
        let rawValue: UInt8
        static let connections = Scope(rawValue: 1)
        static let watches = Scope(rawValue: 2)
    }

    var traffic: TrafficCounts
    var times: RequestTimes
    var closings: CloseCounts
    var connectionCount: Int
    var outstandingCount: Int
    var watchCount = 0
    var connections: [ConnectionReport] = []
    var watches = WatchReport()

    init(_ loop: ZooKeeperLoop, _ scope: Scope) {
        traffic = loop.traffic
        times = loop.times
        closings = loop.closings.counts
        connectionCount = loop.connections.count
        outstandingCount = loop.connections.values.reduce(0) { $0 + $1.pipeline.count }
        if scope.contains(.connections) { connections = loop.connections.values.map(\.report) }
        if scope.contains(.watches) { addWatches(of: loop) }
    }

    private mutating func addWatches(of loop: ZooKeeperLoop) {
        var sessions: [ClientSlot: SessionID] = [:]
        for connection in loop.connections.values {
            sessions[connection.slot] = connection.session.id
        }
        var pairs: [(path: ByteString, session: SessionID)] = []
        var count = 0
        loop.replica.watches.forEach { path, slot, kinds in
            // A persistent watch counts as a data watch and as a child watch.
            let isData = kinds.contains { $0 != .child }
            let isChild = kinds.contains { $0 != .data }
            count += (isData ? 1 : 0) + (isChild ? 1 : 0)
            if isData { pairs.append((path, sessions[slot] ?? .none)) }
        }
        watchCount = count
        watches.pairs = pairs
    }
}

extension ZooKeeperConnection {
    var report: ConnectionReport {
        let isOpen = state.phase == .open
        var report = ConnectionReport(
            address: "\(session.header.client.host):\(session.header.client.port)",
            isReading: state.phase != .reporting && !input.isPaused,
            queued: pipeline.count,
            received: statistics.received,
            sent: statistics.sent,
            session: isOpen ? session.id : .none,
            lastOperation: statistics.lastOpcode?.shortName ?? "NA",
            establishedMilliseconds: statistics.establishedMilliseconds,
            timeoutMilliseconds: isOpen
                ? session.timeoutMilliseconds : Int32(clamping: limits.sessionlessMilliseconds),
            lastXID: statistics.lastXID,
            lastZxid: statistics.lastZxid,
            lastReplyMilliseconds: statistics.lastReplyAt,
            lastLatency: statistics.lastLatency,
            latency: statistics.latency
        )
        report.localPort = context?.channel.localAddress?.port ?? 0
        return report
    }
}
