internal import Platform
internal import Synchronization

/// The files that a server repairs by itself.
package enum RepairedFile: String, CaseIterable, Sendable {
    case log, snapshot, state, members
}

/// The repairs of the last day. They outlive the process, because a repair may need a restart.
///
/// A text file in the data directory, with a line for each repair:
///
///     roost-repairs 1
///     MILLISECONDS-SINCE-1970 log|snapshot|state|members
package final class RepairRecord: Sendable {
    private typealias Repair = (time: Int64, file: RepairedFile)

    /// A disk that needs more repairs than this in that time is given up.
    package static let countMax = 8
    static let keptMilliseconds: Int64 = 24 * 3_600_000
    private static let heading = "roost-repairs 1"

    private let directory: String
    private let repairs = Mutex<[Repair]>([])
    private let isStored = Atomic(false)

    /// Lines that cannot be read do not count.
    /// - Parameter directory: the data directory.
    package init(directory: String) throws(StoreError) {
        self.directory = directory
        let bytes: [UInt8]?
        do { bytes = try FileSystem.contents("\(directory)/repairs") } catch {
            throw StoreError(error)
        }
        let lines = String(decoding: bytes ?? [], as: UTF8.self).split(separator: "\n")
        let found = lines.compactMap { line -> Repair? in
            let words = line.split(separator: " ")
            guard words.count == 2, let time = Int64(words[0]),
                let file = RepairedFile(rawValue: String(words[1]))
            else { return nil }
            return (time, file)
        }
        repairs.withLock { $0 = found }
        isStored.store(bytes != nil, ordering: .relaxed)
    }

    package var path: String { "\(directory)/repairs" }

    /// The repaired files, oldest first. It does not wait for the disk.
    package func recent(now: Int64) -> [RepairedFile] { kept(now: now).map(\.file) }

    private func kept(now: Int64) -> [Repair] {
        let times = (now - Self.keptMilliseconds)...(now + Self.keptMilliseconds)
        return repairs.withLock { $0.filter { times.contains($0.time) } }
    }

    /// The repair counts for this process even if it cannot be stored. One thread at a time may
    /// call this and `forgetIfDeleted`.
    package func add(_ file: RepairedFile, now: Int64) throws(StoreError) {
        let all = kept(now: now) + [(now, file)]
        repairs.withLock { $0 = all }
        let lines = [Self.heading] + all.map { "\($0.time) \($0.file.rawValue)" }
        let text = lines.map { "\($0)\n" }.joined()
        isStored.store(false, ordering: .relaxed)
        do { try FileSystem.replace(path, with: Array(text.utf8), in: directory) } catch {
            throw StoreError(error)
        }
        isStored.store(true, ordering: .relaxed)
    }

    /// An operator deletes the file when the disk is checked.
    package func forgetIfDeleted() {
        guard isStored.load(ordering: .relaxed), (try? FileSystem.isPresent(path)) == false else {
            return
        }
        isStored.store(false, ordering: .relaxed)
        repairs.withLock { $0 = [] }
    }
}
