import CoreMetrics

/// Metrics of rare events, by swift-metrics.
package struct EventMetrics: Sendable {
    private let registry: MetricsRegistry
    private let taken: Counter
    private let failed: Counter
    private let takeTime: Timer
    private let takenBytes: Gauge
    private let installed: Counter
    private let installTime: Timer
    private let slow: Counter
    private let held: Timer
    private let aboveQuota: Counter
    private let refusedByQuota: Counter
    private let backups: Counter
    private let failedBackups: Counter
    private let backupTime: Timer
    private let backupBytes: Gauge
    private let backupClock: Gauge
    private let backupLogAge: Gauge

    package static let tlsConnectionsName = "roost.tls.connections_total"
    package static let certificateEndName = "roost.tls.certificate_not_after_seconds"
    package static let failedSnapshotsName = "roost.snapshot.failed_total"
    private static let repairsName = "roost.disk.recent_repairs"
    package static let takeTimeName = "roost.snapshot.take_seconds"
    package static let installTimeName = "roost.snapshot.install_seconds"

    init(_ registry: MetricsRegistry) {
        func counter(_ name: String, _ help: String) -> Counter {
            registry.describe(name, help)
            let counter = Counter(label: name, dimensions: [], factory: registry)
            counter.increment(by: 0)
            return counter
        }
        func timer(_ name: String, _ help: String) -> Timer {
            registry.describe(name, help)
            return Timer(
                label: name,
                dimensions: [],
                preferredDisplayUnit: .seconds,
                factory: registry
            )
        }
        self.registry = registry
        registry.describe(Self.repairsName, "Repairs of damaged files in the last day.")
        taken = counter("roost.snapshot.taken_total", "Snapshots created.")
        failed = counter(Self.failedSnapshotsName, "Failed snapshots.")
        takeTime = timer(Self.takeTimeName, "Time to create a snapshot.")
        registry.describe("roost.snapshot.bytes", "Size of the last snapshot.")
        takenBytes = Gauge(label: "roost.snapshot.bytes", dimensions: [], factory: registry)
        installed = counter("roost.snapshot.installed_total", "Snapshots installed from a leader.")
        slow = counter("roost.slow_operations_total", "Requests logged as slow.")
        held = timer(
            "roost.clients.held_seconds",
            "Time within 2 s in which a client waited for its turn."
        )
        aboveQuota = counter("roost.quota.exceeded_total", "Writes of znodes above a quota.")
        refusedByQuota = counter("roost.quota.refused_total", "Writes that a quota refused.")
        installTime = timer(Self.installTimeName, "Time to install a snapshot from a leader.")
        backups = counter("roost.backup.written_total", "Scheduled backups written.")
        failedBackups = counter("roost.backup.failed_total", "Failed backups of state or log.")
        backupTime = timer("roost.backup.write_seconds", "Time to write a scheduled backup.")
        registry.describe("roost.backup.bytes", "Size of the last scheduled backup.")
        backupBytes = Gauge(label: "roost.backup.bytes", dimensions: [], factory: registry)
        let clockName = "roost.backup.last_timestamp_seconds"
        registry.describe(clockName, "Unix time of the last scheduled backup.")
        backupClock = Gauge(label: clockName, dimensions: [], factory: registry)
        let ageName = "roost.backup.log_age_seconds"
        registry.describe(
            ageName,
            "Age of the newest state that the backup restores; stays low while nobody writes."
        )
        backupLogAge = Gauge(label: ageName, dimensions: [], factory: registry)
    }

    package func snapshotTaken(milliseconds: Int64, bytes: Int) {
        taken.increment()
        takeTime.recordMilliseconds(milliseconds)
        takenBytes.record(bytes)
    }

    package func snapshotFailed() { failed.increment() }

    package func repaired(_ file: String, in directory: String, count: Int) {
        let labels = [("file", file), ("directory", directory)]
        Gauge(label: Self.repairsName, dimensions: labels, factory: registry).record(count)
    }

    package func slowOperation() { slow.increment() }

    package func clientHeld(microseconds: Int64) { held.recordMicroseconds(microseconds) }

    package func quotaExceeded(isRefused: Bool) {
        (isRefused ? refusedByQuota : aboveQuota).increment()
    }

    /// Records the time of a backup that existed at startup, in seconds since 1970.
    package func backupFound(at time: Double) { backupClock.record(time) }

    package func backupLogAged(milliseconds: Int64) {
        backupLogAge.record(Double(milliseconds) / 1_000)
    }

    package func backupFailed() { failedBackups.increment() }

    package func backupWritten(milliseconds: Int64, bytes: Int, at time: Int64) {
        backups.increment()
        backupTime.recordMilliseconds(milliseconds)
        backupBytes.record(bytes)
        backupClock.record(time / 1_000)
    }

    package func snapshotInstalled(milliseconds: Int64) {
        installed.increment()
        installTime.recordMilliseconds(milliseconds)
    }
}
