import Logging
import MembershipDriver
import RaftStore
import ReplicaMetrics
import Synchronization

/// Makes each repair known, and gives up a disk that needs too many.
final class RepairReports: Sendable {
    private let record: RepairRecord
    private let directory: DataDirectory
    private let logger: Logger
    private let published = Mutex<[RepairedFile]?>(nil)

    init(in directory: DataDirectory, logger: Logger) throws(StoreError) {
        record = try RepairRecord(directory: directory.path)
        (self.directory, self.logger) = (directory, logger)
    }

    /// The files that were repaired in the last day, oldest first.
    var recent: [RepairedFile] { record.recent(now: HostClock.wall()) }

    func path(of file: RepairedFile) -> String {
        switch file {
        case .log: directory.logPath
        case .snapshot: directory.snapshotsPath
        case .state: directory.statePath
        case .members: MembershipFile(in: directory).path
        }
    }

    func add(_ file: RepairedFile, reason: String) {
        let name = file == .members ? "file of members" : file.rawValue
        logger.error(
            "the \(name) is damaged, and this server repairs it; check the disk",
            metadata: ["path": "\(path(of: file))", "reason": "\(reason)"]
        )
        do throws(StoreError) { try record.add(file, now: HostClock.wall()) } catch {
            logger.error("failed to record the repair: \(error)")
        }
    }

    /// Throws if the server must not run on this disk.
    func checkCount() throws(StoreError) {
        let count = recent.count
        guard count > RepairRecord.countMax else { return }
        throw .system(
            "\(directory.path): the disk has damaged files \(count) times within a day, so this "
                + "server stops. Replace the disk, or move the directory to another one; then "
                + "delete \(record.path), and start the server"
        )
    }

    /// Call it now and then, on the thread that adds repairs.
    func publish(to metrics: EventMetrics) {
        record.forgetIfDeleted()
        let recent = recent
        guard published.withLock({ exchange(&$0, with: recent) }) != recent else { return }
        for file in RepairedFile.allCases {
            metrics.repaired(file.rawValue, in: path(of: file), count: recent.count { $0 == file })
        }
    }
}
