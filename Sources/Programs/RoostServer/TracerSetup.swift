import Logging
package import Platform
package import RequestTracing
import Tracing

extension FileTracer {
    /// Creates the configured tracer, and installs it for this process's libraries too; nil if
    /// tracing is off. Call once.
    package static func bootstrap(
        _ configuration: ServerConfiguration
    ) throws(DiskError) -> FileTracer? {
        guard !configuration.traceFile.isEmpty else { return nil }
        let tracer = try FileTracer(
            path: configuration.traceFile,
            node: configuration.name,
            logger: Logger(label: "roost")
        )
        InstrumentationSystem.bootstrap(tracer)
        return tracer
    }
}
