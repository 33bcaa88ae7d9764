package import Clocks

/// The limits of this module.
package enum ServingLimits {
    /// Bytes of pipelined requests that may wait. Above it the socket is not read.
    static let pipelinedBytesMax = 16 << 10
    /// The limit on a connection's buffered response bytes. The next request waits while this is
    /// exceeded or the client is not reading. A single response may exceed the limit.
    package static let unsentBytesMax = 1 << 20
    /// Pieces of a body up to this size are copied into the pending write; longer ones are not.
    static let copiedBytesMax = 16 << 10
    /// A client that reads nothing of its response for this long is disconnected.
    package static let stalledMillisecondsMax: Milliseconds = 30_000
    /// The shorter stall timeout that applies when a response does not fit in the memory budget.
    static let stalledWithoutRoomMillisecondsMax: Milliseconds = 2_000
    /// A write up to this size is not counted in the budget of responses.
    package static let uncountedWriteBytesMax = 256 << 10
    /// How often a connection that waits for memory asks for it.
    package static let memoryPollMilliseconds: Int64 = 20
    /// How long a refused client may go on sending, as in Go's server.
    static let lingerMilliseconds: Int64 = 500
    /// The pause after the first probe of a waiting client that has closed its sending side. It
    /// doubles with each of the seven probes, so such a client waits for 12.7 s at most.
    static let firstProbeMilliseconds: Int64 = 100
    /// How often a connection is checked for a stall.
    package static let watchMilliseconds: Milliseconds = 1_000

    /// The steps charged to `LoopTurns` for each request, and for each body piece or HTTP/2 frame.
    /// Their bytes are charged separately.
    static let requestSteps = 1_000
    static let partSteps = 50

    /// A longer body is indented and compressed on another thread.
    package static let formattedOnLoopBytesMax = 256 << 10
    /// The limit on the total size of one event loop's bodies being formatted on other threads.
    /// Further bodies are sent unformatted.
    static let formattingBytesMax = 128 << 20
}
