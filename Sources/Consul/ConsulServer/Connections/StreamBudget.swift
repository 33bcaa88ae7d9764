import ConsulProtocol

/// The memory that the streams of one connection hold. Small requests and responses always have
/// room, so that heartbeats and renewals never wait; the number of streams limits those.
struct StreamBudget {
    /// Bytes of one stream, or of all.
    struct Share {
        var request = 0
        var response = 0
    }

    private let smallBytesMax: Int
    private let bytesMax: Int
    private let shareBytesMax: Int
    private var total = Share()

    init(_ limits: ConsulLimits) {
        smallBytesMax = limits.streamSmallBytesMax
        bytesMax = limits.streamsBytesMax
        shareBytesMax = limits.streamShareBytesMax
    }

    /// - Returns: false if the request must be refused.
    mutating func add(request bytes: Int, to share: inout Share) -> Bool {
        let isSmall = share.request + bytes <= smallBytesMax
        guard isSmall || total.request + bytes <= bytesMax else { return false }
        share.request += bytes
        total.request += bytes
        return true
    }

    mutating func remove(request bytes: Int, from share: inout Share) {
        assert(bytes <= share.request, "a stream gives back only what it has added")
        share.request -= bytes
        total.request -= bytes
    }

    var hasRoom: Bool { total.response < bytesMax }

    func hasRoom(forResponse bytes: Int) -> Bool { bytes <= smallBytesMax || hasRoom }

    /// Reads wait for `hasRoom`. What cannot be repeated, as a transaction, has as much again.
    /// - Returns: false if the response must be dropped.
    mutating func add(response bytes: Int, to share: inout Share) -> Bool {
        guard bytes <= smallBytesMax || total.response < 2 * bytesMax else { return false }
        // One client of an agent that does not read a huge response must not stop the others.
        let counted = min(bytes, shareBytesMax)
        share.response += counted
        total.response += counted
        return true
    }

    mutating func remove(_ share: Share) {
        total.request -= share.request
        total.response -= share.response
    }
}
