import Disk
package import Logging
import Synchronization

/// Logs to standard error, as text or JSON lines.
package enum ServerLog {
    /// Call once, before the first logger is created.
    /// - Returns: the level of all loggers; it can change while the server runs.
    package static func bootstrap(_ configuration: ServerConfiguration) -> SharedLogLevel {
        let level = SharedLogLevel(configuration.logLevel)
        let isJSON = configuration.isLogJSON
        LoggingSystem.bootstrap { label in
            let handler: any LogHandler =
                isJSON
                ? JSONLineHandler(label: label) : StreamLogHandler.standardError(label: label)
            return SharedLevelHandler(handler: handler, level: level, escapes: !isJSON)
        }
        return level
    }
}

/// The log level of all loggers of the process.
package final class SharedLogLevel: Sendable {
    package let configured: Logger.Level
    /// Index in `Logger.Level.allCases`.
    private let current: Atomic<Int>

    package init(_ level: Logger.Level) {
        configured = level
        current = Atomic(Self.index(of: level))
    }

    package var level: Logger.Level {
        get { Logger.Level.allCases[current.load(ordering: .relaxed)] }
        set { current.store(Self.index(of: newValue), ordering: .relaxed) }
    }

    private static func index(of level: Logger.Level) -> Int {
        guard let index = Logger.Level.allCases.firstIndex(of: level) else {
            preconditionFailure("\(level) is no level")
        }
        return index
    }
}

/// A handler that follows the shared level.
struct SharedLevelHandler: LogHandler {
    var handler: any LogHandler
    let level: SharedLogLevel
    /// Whether `handler` writes texts as they are, which may come from clients and peers.
    let escapes: Bool

    var logLevel: Logger.Level {
        get { level.level }
        set { handler.logLevel = newValue }
    }

    var metadata: Logger.Metadata {
        get { handler.metadata }
        set { handler.metadata = newValue }
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { handler[metadataKey: key] }
        set { handler[metadataKey: key] = newValue }
    }

    func log(event: LogEvent) {
        var event = event
        if escapes {
            event.message = "\(PrintableText.escaping(event.message.description))"
            event.metadata = event.metadata?.mapValues {
                .string(PrintableText.escaping($0.description))
            }
        }
        handler.log(event: event)
    }
}

/// Writes one JSON object per line: time (milliseconds since 1970), level, label, message, then the
/// metadata as strings.
struct JSONLineHandler: LogHandler {
    let label: String
    var logLevel = Logger.Level.info
    var metadata: Logger.Metadata = [:]

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
        var line = "{\"time\":\(HostClock.wall()),\"level\":\"\(event.level)\""
        line += ",\"label\":\(Self.quoted(label)),\"message\":\(Self.quoted("\(event.message)"))"
        let all = metadata.merging(event.metadata ?? [:]) { _, new in new }
        for (key, value) in all.sorted(by: { $0.key < $1.key }) {
            line += ",\(Self.quoted(key)):\(Self.quoted("\(value)"))"
        }
        // A line that cannot be written is dropped: a full disk must not end the node.
        try? StandardStream.error.write(line + "}\n")
    }

    static func quoted(_ text: String) -> String {
        var quoted = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"": quoted += "\\\""
            case "\\": quoted += "\\\\"
            case "\n": quoted += "\\n"
            case "\r": quoted += "\\r"
            case "\t": quoted += "\\t"
            case _ where scalar.value < 0x20:
                let digits = String(scalar.value, radix: 16)
                quoted += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
            default: quoted.unicodeScalars.append(scalar)
            }
        }
        return quoted + "\""
    }
}
