import Invariants

/// Unacknowledged append messages to one follower: a ring buffer of their last indexes and sizes,
/// with limits for both count and bytes (thesis §10.2.1, pipelining).
struct Inflights {
    struct Slot {
        var last: LogIndex
        var bytes: Int
    }

    private var ring: [Slot] = []
    private var head = 0
    private(set) var count = 0
    private(set) var bytes = 0

    /// The messages in flight, oldest first.
    var messages: [Slot] { (0..<count).map { ring[(head + $0) % ring.count] } }

    func isFull(countMax: Int, bytesMax: Int) -> Bool {
        count >= countMax || (count > 0 && bytes >= bytesMax)
    }

    mutating func add(last: LogIndex, bytes: Int) {
        invariant(
            count == 0 || ring[(head + count - 1) % ring.count].last < last,
            "messages are sent in the log's order"
        )
        if count == ring.count { grow() }
        ring[(head + count) % ring.count] = Slot(last: last, bytes: bytes)
        count += 1
        self.bytes += bytes
    }

    /// Removes the messages whose entries the follower has.
    mutating func free(upTo match: LogIndex) {
        while count > 0, ring[head].last <= match {
            bytes -= ring[head].bytes
            head = (head + 1) % ring.count
            count -= 1
        }
        precondition(count > 0 || bytes == 0, "an empty window has no bytes")
    }

    mutating func removeAll() {
        head = 0
        count = 0
        bytes = 0
    }

    private mutating func grow() {
        let room = Slot(last: .zero, bytes: 0)
        ring = messages + Array(repeating: room, count: max(4, count))
        head = 0
    }
}
