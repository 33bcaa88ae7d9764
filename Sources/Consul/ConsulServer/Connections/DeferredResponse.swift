package import HTTP

/// A request whose response is made over several turns of the loop.
package struct DeferredResponse {
    private let connection: ConsulConnection

    init(on connection: ConsulConnection) {
        self.connection = connection
        connection.timing.kind = .read
        // Compressing it at once would hold the loop for longer than any step of making it.
        connection.options.acceptsGzip = false
        connection.phase.deferResponse()
    }

    /// False once the client has gone.
    package var isWanted: Bool { !connection.phase.isClosing }

    /// Call it once, while `isWanted`.
    package func send(_ response: Response) { connection.end(with: response) }
}
