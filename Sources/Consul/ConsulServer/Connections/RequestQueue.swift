import DequeModule

/// Parts of requests that arrived while an earlier request was in work, or while the client did not
/// read its responses.
struct RequestQueue {
    /// nil when empty, so that a connection that waits keeps no buffer.
    private var parts: Deque<RequestPart>?
    private var isReadHeld = false

    var isEmpty: Bool { parts == nil }

    mutating func append(_ part: RequestPart) {
        parts = parts ?? Deque()
        parts?.append(part)
    }

    mutating func popFirst() -> RequestPart? {
        let part = parts?.popFirst()
        if parts?.isEmpty == true { parts = nil }
        return part
    }

    mutating func removeAll() { parts = nil }

    /// Whether the socket may be read. If not, `resumesReading` says when to read it.
    mutating func allowsReading(partsMax: Int) -> Bool {
        guard let parts, parts.count > partsMax else { return true }
        isReadHeld = true
        return false
    }

    /// Whether a read that was held back is due: once the queue is empty.
    mutating func resumesReading() -> Bool {
        guard isReadHeld, isEmpty else { return false }
        isReadHeld = false
        return true
    }
}
