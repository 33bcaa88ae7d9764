internal import Bytes
internal import LogCommands

/// The first minute with another cluster's data, from level 14 on. That cluster may have granted
/// any lock after the state was saved, to a holder that is still at work. So no free key is
/// acquired and no ephemeral znode is created for the longest lock-delay, which also exceeds
/// ZooKeeper's usual limit of a session's timeout.
///
/// In a cluster that was restored as new, or recovered, the minute begins with the entry that gives
/// it its ID. In a running cluster it begins with the restore. The record is in `meta`, under a key
/// that no snapshot replaces:
///
/// ```
/// "memberDelay"    nothing until that entry; then its steady time, for keys, and its date, for
///                  znodes: Int64 each, the lowest for a kind that was not restored
/// ```
public enum FirstDelay {
    /// How many seconds remain for each kind of lock, rounded up; 0 if it is not delayed.
    public struct Remainder: Equatable, Sendable {
        public fileprivate(set) var keySeconds: UInt64 = 0
        public fileprivate(set) var znodeSeconds: UInt64 = 0
    }

    static let key = Array("memberDelay".utf8)

    /// Entries that create znodes have only the wall clock's time.
    enum Clock { case steady, wall }

    /// The most sessions that one transaction closes.
    static let closedAtOnceMax = 1_000
}

extension Machine {
    /// Ends all sessions of a state that is to begin a new cluster. A client that kept one would
    /// count on the locks and ephemeral znodes that it has taken since the state was saved, and
    /// only the session's end tells it that they are gone.
    public func endAllSessions() throws(StateError) {
        let (zooKeeper, consul) = try sessionIDs()
        for start in stride(from: 0, to: zooKeeper.count, by: FirstDelay.closedAtOnceMax) {
            try close(sessions: zooKeeper[start...].prefix(FirstDelay.closedAtOnceMax))
        }
        for start in stride(from: 0, to: consul.count, by: FirstDelay.closedAtOnceMax) {
            let payloads = consul[start...].prefix(FirstDelay.closedAtOnceMax).map {
                Command.destroyConsulSession(DestroyConsulSession(id: $0)).encode(CommandHeader())
            }
            try applyNext(payloads)
        }
    }
}

extension StateView {
    /// The steady time at which the last delay of keys began; nil if none has.
    var firstDelayStart: Int64? {
        get throws(StateError) {
            let key = FirstDelay.key
            guard let row = try get(key.rawSpan, in: tables.meta), row.byteCount == 16 else {
                return nil
            }
            let start = Int64(bitPattern: row[word: 0])
            return start == .min ? nil : start
        }
    }

    /// What remains of the delay for an entry with these times. A delay that is only planned has
    /// all its time left.
    /// - Parameter steadyMilliseconds: it may be a little old, and so precede the delay's start.
    public func firstDelayRemainder(steadyMilliseconds: Int64, wallMilliseconds: Int64)
        throws(StateError) -> FirstDelay.Remainder
    {
        let (key, length) = (FirstDelay.key, LockDelay.millisecondsMax)
        var remainder = FirstDelay.Remainder()
        guard let row = try get(key.rawSpan, in: tables.meta) else { return remainder }
        var (ofKeys, ofZnodes) = (Int64(0), Int64(0))
        if row.byteCount == 16 {
            let (steady, wall) = (Int64(bitPattern: row[word: 0]), Int64(bitPattern: row[word: 8]))
            ofKeys = steady == .min ? length : max(steadyMilliseconds, steady) &- steady
            ofZnodes = wall == .min ? length : wallMilliseconds &- wall
        }
        func seconds(after passed: Int64) -> UInt64 {
            passed.magnitude < length.magnitude ? UInt64(length - passed + 999) / 1_000 : 0
        }
        remainder.keySeconds = seconds(after: ofKeys)
        remainder.znodeSeconds = seconds(after: ofZnodes)
        return remainder
    }
}

extension ApplyTransaction {
    /// Prepares the state of a new cluster, which may descend from one that had the delay too.
    mutating func planFirstDelay(isWanted: Bool) throws(StateError) {
        let key = FirstDelay.key
        if isWanted { return try put(key.rawSpan, RawSpan(), in: tables.meta) }
        if try firstDelay() != nil { try delete(key.rawSpan, in: tables.meta) }
    }

    mutating func beginFirstDelay() throws(StateError) {
        if try firstDelay()?.isEmpty == true { try setFirstDelay(in: .everything, begins: true) }
    }

    /// Begins or ends the minute for the restored kinds of data. A delay of the other kind goes on.
    mutating func setFirstDelay(in scope: RestoreScope, begins: Bool) throws(StateError) {
        guard try firstDelay() != nil || begins else { return }
        var writer = ByteWriter(reserving: 16)
        for clock in [FirstDelay.Clock.steady, .wall] {
            let isRestored = clock == .steady ? scope.hasConsulData : scope.hasZnodes
            let start = begins ? now(by: clock) : .min
            writer.integer(isRestored ? start : try delayStart(by: clock))
        }
        let key = FirstDelay.key
        try put(key.rawSpan, writer.bytes.rawSpan, in: tables.meta)
    }

    /// A clock that is set back by more than the delay ends it, rather than prolonging it.
    func isInFirstDelay(by clock: FirstDelay.Clock) throws(StateError) -> Bool {
        try (now(by: clock) &- delayStart(by: clock)).magnitude
            < LockDelay.millisecondsMax.magnitude
    }

    private func now(by clock: FirstDelay.Clock) -> Int64 {
        clock == .steady ? entry.steadyMilliseconds : entry.timeMilliseconds
    }

    /// The lowest time if there is no delay, and the present one if it is only planned.
    private func delayStart(by clock: FirstDelay.Clock) throws(StateError) -> Int64 {
        guard let row = try firstDelay() else { return .min }
        guard row.count == 16 else { return now(by: clock) }
        return Int64(bitPattern: row.rawSpan[word: clock == .steady ? 0 : 8])
    }

    /// Only a cluster that was restored pays for the lookup.
    private func firstDelay() throws(StateError) -> [UInt8]? {
        guard summary.restores.index > 0, summary.level >= .fourteen else { return nil }
        let key = FirstDelay.key
        guard let row = try uncountedRow(key.rawSpan, in: tables.meta) else { return nil }
        return row.copiedBytes()
    }
}
