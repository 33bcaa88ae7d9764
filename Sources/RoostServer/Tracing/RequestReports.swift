import Logging
import ServerMetrics
import Synchronization
import Tracing

/// Logs slow requests, and makes spans of traced ones.
final class RequestReports: Sendable {
    private let stages: StageTimings
    private let slow: SlowLog
    private let slowMicroseconds: Int64
    private let tracer: (any Tracer)?
    private let traceOneIn: UInt64

    init(
        stages: StageTimings,
        slowMilliseconds: Int,
        tracer: (any Tracer)?,
        traceOneIn: Int,
        slow: SlowLog
    ) {
        self.stages = stages
        self.slow = slow
        self.tracer = tracer
        self.traceOneIn = UInt64(max(0, traceOneIn))
        slowMicroseconds = slowMilliseconds == 0 ? .max : Int64(slowMilliseconds) * 1_000
    }

    /// For the front ends.
    var watch: RequestWatch {
        var watch = RequestWatch()
        watch.slowMicroseconds = slowMicroseconds
        watch.isTracing = tracer != nil
        watch.traceOneIn = traceOneIn
        watch.deliver = { [self] in handle($0) }
        return watch
    }

    func handle(_ report: RequestReport) {
        let parts = RequestParts(report, report.index.map { stages.stages(of: $0) })
        if report.tookMicroseconds >= slowMicroseconds { slow.log(report, parts) }
        if report.isTraced, let tracer { RequestSpans.make(report, parts, by: tracer) }
    }
}

/// A request's time by stage, as far as this node knows.
struct RequestParts: Equatable {
    struct Part: Equatable {
        var name: String
        var began: Int64
        var ended: Int64
    }

    /// In order of time, each within the request.
    private(set) var all: [Part] = []

    init(_ report: RequestReport, _ stages: StageTimings.Stages?) {
        guard let stages, let stored = stages.stored else { return }
        var since = report.began
        func part(_ name: String, until time: Int64) {
            let end = min(max(time, since), report.ended)
            all.append(Part(name: name, began: since, ended: end))
            since = end
        }
        // Until the Raft thread began to write the entry. On a follower this includes the way to
        // the leader and back.
        part("queue", until: stored.began)
        part("log", until: stored.ended)
        if stored.agreed > 0 { part("agree", until: stored.agreed) }
        if let applied = stages.applied {
            part("wait", until: applied.began)
            part("apply", until: applied.ended == 0 ? report.ended : applied.ended)
        }
        part("answer", until: report.ended)
    }
}

/// Logs slow requests, with a limit per second; the next line says how many were omitted.
final class SlowLog: Sendable {
    private let limiter = Mutex(
        LogLineLimiter(linesMax: ServerLimits.slowLinesPerSecond, milliseconds: 1_000)
    )
    private let logger: Logger
    private let count: @Sendable () -> Void

    /// - Parameter count: called for every slow request.
    init(_ logger: Logger, count: @escaping @Sendable () -> Void) {
        self.logger = logger
        self.count = count
    }

    func log(_ report: RequestReport, _ parts: RequestParts) {
        count()
        let omitted = limiter.withLock { $0.admit(now: report.ended / 1_000) }
        guard let omitted else { return }
        var metadata: Logger.Metadata = [
            "protocol": "\(report.front.rawValue)", "kind": "\(report.kind)",
            "subject": "\(Self.shown(report.subject))",
            "milliseconds": "\(Self.milliseconds(report.tookMicroseconds))",
        ]
        if !report.client.isEmpty { metadata["client"] = "\(report.client)" }
        if let index = report.index { metadata["index"] = "\(index)" }
        if report.companions > 0 { metadata["together"] = "\(report.companions)" }
        if omitted > 0 { metadata["unsaid"] = "\(omitted)" }
        for part in parts.all {
            metadata["in_\(part.name)"] = "\(Self.milliseconds(part.ended - part.began))"
        }
        logger.warning("slow operation", metadata: metadata)
    }

    /// A client's text, cut by bytes and without line breaks.
    static func shown(_ subject: String) -> String {
        let cut = subject.utf8.prefix(ServerLimits.slowSubjectBytesMax)
        let isLong = cut.endIndex < subject.utf8.endIndex
        var shown = String.UnicodeScalarView()
        for scalar in String(decoding: cut, as: UTF8.self).unicodeScalars {
            let isPlain =
                switch scalar.properties.generalCategory {
                case .control, .lineSeparator, .paragraphSeparator: false
                default: true
                }
            shown.append(isPlain ? scalar : "\u{fffd}")
        }
        return String(shown) + (isLong ? "..." : "")
    }

    private static func milliseconds(_ microseconds: Int64) -> Double {
        Double(microseconds) / 1_000
    }
}

/// Makes spans of a traced request: one of the whole, and one of each part.
enum RequestSpans {
    static func make(_ report: RequestReport, _ parts: RequestParts, by tracer: some Tracer) {
        var context = InstrumentationContext.topLevel
        if let parent = report.traceParent {
            tracer.extract(["traceparent": parent], into: &context, using: HeaderExtractor())
        }
        let clock = WallClock()
        let span = tracer.startSpan(
            report.kind,
            context: context,
            ofKind: .server,
            at: clock.instant(of: report.began)
        )
        span.updateAttributes { attributes in
            attributes["roost.protocol"] = report.front.rawValue
            attributes["roost.subject"] = SlowLog.shown(report.subject)
            if !report.client.isEmpty { attributes["client.address"] = report.client }
            if let index = report.index { attributes["roost.index"] = Int64(clamping: index) }
        }
        for part in parts.all {
            let child = tracer.startSpan(
                part.name,
                context: span.context,
                ofKind: .internal,
                at: clock.instant(of: part.began)
            )
            child.end(at: clock.instant(of: part.ended))
        }
        span.end(at: clock.instant(of: report.ended))
    }

    /// Converts monotonic times to wall-clock times.
    private struct WallClock {
        private let offset = HostClock.wall() * 1_000 - HostClock.microseconds()

        func instant(of microseconds: Int64) -> DefaultTracerClock.Timestamp {
            let since1970 = UInt64(max(0, microseconds + offset))
            return DefaultTracerClock.Timestamp(nanosecondsSinceEpoch: since1970 * 1_000)
        }
    }

    private struct HeaderExtractor: Extractor {
        func extract(key: String, from carrier: [String: String]) -> String? { carrier[key] }
    }
}
