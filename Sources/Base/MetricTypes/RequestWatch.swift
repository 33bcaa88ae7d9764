/// A slow or traced request, reported after its response.
package struct RequestReport: Equatable, Sendable {
    package enum Front: String, Sendable {
        case consul
        case zookeeper
    }

    package var front: Front
    /// "PUT /v1/kv/", "setData".
    package var kind: String
    /// The path or key; never a value.
    package var subject: String
    /// "address:port"; empty if unknown.
    package var client: String
    /// Start of the request's arrival and end of its processing, in monotonic microseconds.
    package var began: Int64
    package var ended: Int64
    /// The index of its log entry.
    package var index: UInt64?
    /// Further requests that were processed in the same batch; the report names the first.
    package var companions: UInt64 = 0
    package var isTraced = false
    /// The client's `traceparent` header.
    package var traceParent: String?

    package init(
        _ front: Front,
        kind: String,
        subject: String,
        client: String,
        began: Int64,
        ended: Int64,
        index: UInt64? = nil
    ) {
        self.front = front
        self.kind = kind
        self.subject = subject
        self.client = client
        self.began = began
        self.ended = ended
        self.index = index
    }

    package var tookMicroseconds: Int64 { max(0, ended - began) }
}

/// Which requests a front end reports.
///
/// If `isOn` is false, front ends keep nothing about their requests.
package struct RequestWatch: Sendable {
    /// Requests that take at least this long are reported; `.max`: none.
    package var slowMicroseconds: Int64
    /// Whether requests are traced: those with a client's trace, and samples.
    package var isTracing: Bool
    /// One in this many requests without a client's trace is traced; 0: none.
    package var traceOneIn: UInt64
    /// Called on the event loop; must not block.
    package var deliver: @Sendable (RequestReport) -> Void

    /// Reports no request.
    package static let off = RequestWatch(
        slowMicroseconds: .max,
        isTracing: false,
        traceOneIn: 0,
        deliver: { _ in }
    )

    package init(
        slowMicroseconds: Int64,
        isTracing: Bool,
        traceOneIn: UInt64,
        deliver: @escaping @Sendable (RequestReport) -> Void
    ) {
        self.slowMicroseconds = slowMicroseconds
        self.isTracing = isTracing
        self.traceOneIn = traceOneIn
        self.deliver = deliver
    }

    package var isOn: Bool { isTracing || slowMicroseconds != .max }

    package func isSlow(_ tookMicroseconds: Int64) -> Bool { tookMicroseconds >= slowMicroseconds }
}

/// Selects one in N requests. One instance per event loop.
package struct Sampler {
    private let oneIn: UInt64
    private var count: UInt64 = 0

    package init(oneIn: UInt64) {
        self.oneIn = oneIn
    }

    package mutating func takes() -> Bool {
        guard oneIn > 0 else { return false }
        count &+= 1
        guard count >= oneIn else { return false }
        count = 0
        return true
    }
}
