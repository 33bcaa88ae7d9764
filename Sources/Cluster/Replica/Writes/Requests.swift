package import Bytes
import Clocks
package import LogCommands
package import Watches

/// Identifies a request: the event loop and connection it came from, and its tag.
package struct Origin: Hashable, Sendable {
    package var loop: UInt8
    /// The bits of `isBounded` and `isBehindRead`. Sharing a byte keeps an origin at 16 bytes.
    var flags: UInt8 = 1
    /// What a write takes of the `WriteWindow` until it is completed.
    var weight: UInt16 = 0
    package var slot: ClientSlot
    /// Distinguishes successive connections in one slot; completions for earlier ones are dropped.
    package var generation: UInt32
    /// A number by which the connection matches the completion to its request.
    package var tag: UInt32

    struct Connection: Hashable {
        let loop: UInt8
        let slot: ClientSlot
        let generation: UInt32
    }

    var connection: Connection { Connection(loop: loop, slot: slot, generation: generation) }

    /// See `Command.isBounded`; true for the server's own commands.
    var isBounded: Bool {
        get { flags & 1 != 0 }
        set { flags = flags & ~1 | (newValue ? 1 : 0) }
    }

    /// Whether the connection had an unanswered read when it proposed this write; see `ReadPoint`.
    package var isBehindRead: Bool {
        get { flags & 2 != 0 }
        set { flags = flags & ~2 | (newValue ? 2 : 0) }
    }
}

/// A command to propose, and the request it comes from.
package struct PendingProposal: Sendable {
    package var payload: [UInt8]
    package var origin: Origin
    /// The client behind the write; nil for the server's own commands, which never wait for a turn.
    var sender: WriteSender?
    /// Until when it may wait for a leader; set by `Consensus`.
    var deadline = RunningTime.zero
    /// Arrival order among held and sent proposals; 0 if never held or sent.
    var arrival: UInt64 = 0
}

/// Identifies a TTL check. Names are compared in lower case.
package struct CheckKey: Hashable, Sendable {
    package var node: ByteString
    package var check: ByteString

    package init(node: ByteString, check: ByteString) {
        self.node = node.lowercased
        self.check = check.lowercased
    }
}

/// Leases renewed since the last batch. They are sent to the leader, not written to the log.
package struct Heartbeats: Equatable, Sendable {
    package var zooKeeper: Set<SessionID> = []
    package var consul: Set<ByteString> = []
    package var checks: Set<CheckKey> = []
    /// Consul sessions whose renewals may wait unread at a busy agent.
    package var excused: Set<ByteString> = []

    package init() {}

    package var isEmpty: Bool {
        zooKeeper.isEmpty && consul.isEmpty && checks.isEmpty && excused.isEmpty
    }
}

/// Requests collected by one event loop in one turn.
package struct LoopRequests: Sendable {
    package var proposals: [PendingProposal] = []
    /// The sum of the proposals' weights.
    var weight = 0
    /// Connections that have closed while they had writes in flight.
    var closed: [Origin.Connection] = []
    package var barriers: [Origin] = []
    package var heartbeats = Heartbeats()

    package var isEmpty: Bool {
        proposals.isEmpty && barriers.isEmpty && heartbeats.isEmpty && closed.isEmpty
    }
}

/// For the simulator's clients, which have no event loop. Each has a connection of its own.
extension LoopRequests {
    package init(renewing session: SessionID) {
        self.init()
        heartbeats.zooKeeper = [session]
    }

    package init(writing payload: [UInt8], from slot: ClientSlot) {
        let origin = Origin(loop: 0, slot: slot, generation: 0, tag: 0)
        self.init(proposals: [PendingProposal(payload: payload, origin: origin)])
    }

    package init(readingFrom slot: ClientSlot) {
        self.init(barriers: [Origin(loop: 0, slot: slot, generation: 0, tag: 0)])
    }
}

/// Why a request got no result. After `noLeader` or `timedOut`, a write may still take effect.
package enum Refusal: Hashable, Sendable {
    /// There is no leader, or leadership changed before the outcome was known.
    case noLeader
    /// The disk is full, as the text explains. Reads and deletes still work.
    case diskFull(String)
    /// Too many requests are pending.
    case overloaded
    case tooLarge(bytes: Int, bound: Int)
    case timedOut
    case stopping
    /// The leader runs an older version that does not know the command.
    case unknownCommand
}

/// The result of a proposal or a barrier.
package enum Completion: Sendable {
    /// The command is in the log at `index`, stored by a majority, and applied on this node.
    case applied(index: UInt64, Outcome)
    /// Everything up to `index` is applied on this node, which is all that was committed at the
    /// request.
    case barrier(index: UInt64)
    case refused(Refusal)
}

package enum SessionEnd: Hashable, Sendable {
    case closed
    /// Another connection has taken over the session.
    case moved
}
