/// The connections of an event loop.
struct ConnectionTable {
    /// HTTP/1 connections, and streams. Each knows its position.
    private(set) var all: [ConsulConnection] = []
    private(set) var streamCount = 0
    private var multiplexed: [ObjectIdentifier: HTTP2Handler] = [:]

    var socketCount: Int { all.count - streamCount + multiplexed.count }

    mutating func insert(_ connection: ConsulConnection, isStream: Bool) {
        connection.position = all.count
        all.append(connection)
        if isStream { streamCount += 1 }
    }

    mutating func remove(_ connection: ConsulConnection, isStream: Bool) {
        let position = connection.position
        guard position < all.count, all[position] === connection, let last = all.popLast() else {
            return
        }
        if isStream { streamCount -= 1 }
        guard last !== connection else { return }
        all[position] = last
        last.position = position
    }

    mutating func insert(_ handler: HTTP2Handler) {
        multiplexed[ObjectIdentifier(handler)] = handler
    }

    mutating func remove(_ handler: HTTP2Handler) { multiplexed[ObjectIdentifier(handler)] = nil }

    /// The connections of HTTP/2, in no order.
    var handlers: [HTTP2Handler] { Array(multiplexed.values) }
}
