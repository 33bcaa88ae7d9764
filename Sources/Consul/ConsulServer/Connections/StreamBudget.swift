import ConsulProtocol
import HTTPServing
import Invariants
import Listeners
import NIOCore

/// The memory that the streams of one connection hold, within the budgets of its address and of the
/// process. A few small reads and writes, and small responses, always have room, so that heartbeats
/// and renewals never wait.
struct StreamBudget {
    /// The bytes that one stream holds, or the sum for all streams.
    struct Share {
        var request = 0
        var response = 0
        /// The bytes that are charged to the budgets of the client's address.
        var countedRequest = 0
        var countedResponse = 0
        var countedRead = 0
        var kind = Kind.read
    }

    /// Which budget a small request is charged to: that of reads, none, or that of large requests.
    enum Kind {
        case read
        case uncountedWrite
        case countedWrite
    }

    var address: SocketAddress?
    private let smallBytesMax: Int
    private let bytesMax: Int
    private let shareBytesMax: Int
    private let serving: ServingLoop
    private var total = Share()
    private var uncountedWrites = 0
    private(set) var requests: AddressBudget.Share?
    private(set) var responses: AddressBudget.Share?
    private var reads: AddressBudget.Share?

    init(_ limits: ConsulLimits, within serving: ServingLoop) {
        smallBytesMax = limits.streamSmallBytesMax
        bytesMax = limits.streamsBytesMax
        shareBytesMax = limits.streamShareBytesMax
        self.serving = serving
    }

    /// - Parameter bodyBytes: the announced length. A large write is always counted, which leaves
    ///   the uncounted slots for renewals.
    mutating func open(isRead: Bool, bodyBytes: Int = 0) -> Share {
        if isRead { return Share() }
        guard bodyBytes <= smallBytesMax, uncountedWrites < ConsulLimits.uncountedWritesMax else {
            return Share(kind: .countedWrite)
        }
        uncountedWrites += 1
        return Share(kind: .uncountedWrite)
    }

    /// - Returns: false if the request must be refused.
    mutating func add(request bytes: Int, to share: inout Share) -> Bool {
        let size = share.request + bytes
        let isSmall = size <= smallBytesMax
        guard isSmall || bytes <= 0 || total.request + bytes <= bytesMax else {
            requests?.markWanted()
            return false
        }
        let isCounted = !isSmall || share.kind == .countedWrite
        let counted = isCounted ? size + ConsulLimits.streamOverheadBytes : 0
        let isRead = isSmall && share.kind == .read
        let read = isRead ? size + ConsulLimits.streamOverheadBytes : 0
        guard count(requestBytes: counted - share.countedRequest) else { return false }
        share.countedRequest = counted
        guard count(readBytes: read - share.countedRead) else { return false }
        (share.request, share.countedRead) = (size, read)
        total.request += bytes
        return true
    }

    mutating func remove(request bytes: Int, from share: inout Share) {
        invariant(bytes <= share.request, "a stream gives back only what it has added")
        _ = add(request: -bytes, to: &share)
    }

    /// Whether a response of any size has room.
    mutating func hasRoom() -> Bool { hasRoom(for: 0, from: .budget) }

    mutating func hasRoom(forResponse bytes: Int) -> Bool {
        // A loan may be gone when the response is added, which must not drop the response.
        bytes <= smallBytesMax
            || hasRoom(for: bytes, from: total.response < shareBytesMax ? .budgetOrLoan : .budget)
    }

    private mutating func hasRoom(for bytes: Int, from source: AddressBudget.Source) -> Bool {
        guard total.response < bytesMax else {
            responses?.markWanted()
            return false
        }
        let probe = max(bytes, serving.responseMemory.uncountedMax + 1)
        return count(responseBytes: probe, from: source) && count(responseBytes: -probe)
    }

    /// Charges a response. Reads have waited for `hasRoom`, but a transaction cannot be repeated.
    /// So the connection may hold twice its limit, or `shareBytesMax` if the address has no room.
    /// - Returns: false if the response must be dropped.
    mutating func add(response bytes: Int, to share: inout Share) -> Bool {
        if bytes > smallBytesMax {
            guard total.response < 2 * bytesMax else { return false }
            if count(responseBytes: bytes) {
                share.countedResponse += bytes
            } else if total.response >= shareBytesMax {
                return false
            }
        }
        // Cap the charge, so that one huge unread response cannot block an agent's other clients.
        let counted = min(bytes, shareBytesMax)
        share.response += counted
        total.response += counted
        return true
    }

    mutating func remove(_ share: Share) {
        total.request -= share.request
        total.response -= share.response
        if share.kind == .uncountedWrite { uncountedWrites -= 1 }
        _ = count(requestBytes: -share.countedRequest)
        _ = count(responseBytes: -share.countedResponse)
        _ = count(readBytes: -share.countedRead)
    }

    /// Charges a read's memory, and returns whether it fits. The total is rounded down to steps, so
    /// that few reads take the budget's lock.
    private mutating func count(readBytes bytes: Int) -> Bool {
        let (sum, address) = (total.countedRead + bytes, address)
        let step = serving.readMemory.uncountedMax + 1
        guard serving.readMemory.hold(sum / step * step, in: &reads, for: address) else {
            return false
        }
        total.countedRead = sum
        return true
    }

    private mutating func count(requestBytes bytes: Int) -> Bool {
        let (sum, address) = (total.countedRequest + bytes, address)
        guard bytes == 0 || serving.streamMemory.hold(sum, in: &requests, for: address) else {
            return false
        }
        total.countedRequest = sum
        return true
    }

    private mutating func count(
        responseBytes bytes: Int,
        from source: AddressBudget.Source = .budgetOrLoan
    ) -> Bool {
        if bytes == 0 { return true }
        let (sum, address) = (total.countedResponse + bytes, address)
        guard serving.responseMemory.hold(sum, in: &responses, for: address, from: source) else {
            return false
        }
        total.countedResponse = sum
        return true
    }
}
