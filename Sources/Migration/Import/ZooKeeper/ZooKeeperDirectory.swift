import ByteStreams
import Foundation
import Platform

/// The files of one ZooKeeper server.
struct ZooKeeperDirectory {
    struct DataFile: Equatable {
        let path: String
        let zxid: UInt64
        let byteCount: Int
        var modified: Date?

        var name: String { String(path.split(separator: "/").last ?? "") }
    }

    /// Where the snapshots are.
    let path: String
    /// The snapshots, newest first.
    let snapshots: [DataFile]
    /// The transaction logs, oldest first.
    let logs: [DataFile]
    /// The highest epoch that the server has agreed to; 0 without an ensemble.
    let epoch: UInt64
    /// Whether a single snapshot was named, not a directory.
    let isSingleFile: Bool
    /// A log beside the snapshots that is newer than all of `logs`.
    let passedLog: DataFile?
    /// The directory of `logs`; nil if only a snapshot was named.
    private let logPath: String?

    /// - Parameters:
    ///   - given: `dataDir`, its `version-2`, or a snapshot.
    ///   - logDirectory: `dataLogDir` or its `version-2`.
    init(_ given: String, logDirectory: String?) throws(SourceError) {
        let status = try Self.reading { () throws(DiskError) in try FileSystem.status(given) }
        isSingleFile = !status.isDirectory
        if isSingleFile {
            let name = DataFileName(String(given.split(separator: "/").last ?? ""))
            path = given
            snapshots = [DataFile(path: given, zxid: name?.zxid ?? 0, byteCount: status.size)]
            epoch = 0
        } else {
            path = Self.versionDirectory(given)
            snapshots = try Self.files(.snapshot, in: path).reversed()
            epoch = try Self.epoch(in: path)
        }
        guard let logDirectory else {
            logPath = isSingleFile ? nil : path
            logs = isSingleFile ? [] : try Self.files(.log, in: path)
            passedLog = nil
            return
        }
        let named = Self.versionDirectory(logDirectory)
        logPath = named
        logs = try Self.files(.log, in: named)
        let newest = logs.last?.zxid ?? 0
        let folder =
            isSingleFile ? URL(fileURLWithPath: path).deletingLastPathComponent().path : path
        passedLog = try Self.files(.log, in: folder).last { $0.zxid > newest }
    }

    /// Whether a process has the newest log open for writing, as a server has from its first write
    /// on. Only the processes that this user may inspect are seen.
    var hasWriter: Bool {
        guard let log = logs.last, let own = try? FileSystem.status(log.path) else { return false }
        let files = FileManager.default
        let links = ((try? FileSystem.list("/proc")) ?? []).lazy.filter { Int($0) != nil }.flatMap {
            process in
            ((try? FileSystem.list("/proc/\(process)/fd")) ?? []).map {
                "/proc/\(process)/fd/\($0)"
            }
        }
        return links.contains { link in
            // The name goes first, because the status of a file on a dead mount never arrives.
            guard (try? files.destinationOfSymbolicLink(atPath: link))?.hasSuffix(log.name) == true,
                let open = try? FileSystem.status(link),
                (open.device, open.inode) == (own.device, own.inode),
                // The link's own mode is that in which the file was opened.
                let mode = (try? files.attributesOfItem(atPath: link))?[.posixPermissions]
                    as? NSNumber
            else { return false }
            return mode.intValue & 0o200 != 0
        }
    }

    /// Whether a server has written to the logs since they were listed.
    func hasChanged() throws(SourceError) -> Bool {
        guard let logPath else { return false }
        return try Self.files(.log, in: logPath).last != logs.last
    }

    /// The logs that may have transactions after `zxid`.
    func logs(after zxid: UInt64) -> ArraySlice<DataFile> {
        logs[(logs.lastIndex { $0.zxid <= zxid + 1 } ?? 0)...]
    }

    private static func versionDirectory(_ path: String) -> String {
        let below = path.hasSuffix("/") ? "\(path)version-2" : "\(path)/version-2"
        return FileSystem.exists(below) ? below : path
    }

    /// The directory's files of one kind, oldest first.
    private static func files(
        _ kind: DataFileName.Kind,
        in directory: String
    ) throws(SourceError) -> [DataFile] {
        try reading { () throws(DiskError) -> [DataFile] in
            var files: [DataFile] = []
            for name in try FileSystem.list(directory) {
                guard let parsed = DataFileName(name), parsed.kind == kind else { continue }
                let path = "\(directory)/\(name)"
                let size = try FileSystem.status(path).size
                var file = DataFile(path: path, zxid: parsed.zxid, byteCount: size)
                let attributes = try? FileManager.default.attributesOfItem(atPath: path)
                file.modified = attributes?[.modificationDate] as? Date
                files.append(file)
            }
            return files.sorted { $0.zxid < $1.zxid }
        }
    }

    /// Reads the highest epoch from the epoch files. Clients may have seen it even if it has no
    /// transaction yet.
    private static func epoch(in directory: String) throws(SourceError) -> UInt64 {
        var highest: UInt64 = 0
        for name in ["currentEpoch", "acceptedEpoch"] {
            let path = "\(directory)/\(name)"
            let contents = try reading { () throws(DiskError) in try FileSystem.contents(path) }
            guard let contents else { continue }
            let digits = String(decoding: contents.prefix { $0 > 32 }, as: UTF8.self)
            guard let epoch = UInt32(digits) else {
                throw SourceError(.damaged, path: path, offset: 0, reason: "not an epoch's number")
            }
            highest = max(highest, UInt64(epoch))
        }
        return highest
    }

    private static func reading<Result>(
        _ body: () throws(DiskError) -> Result
    ) throws(SourceError) -> Result {
        do { return try body() } catch {
            throw SourceError(.unreadable, path: error.path, offset: nil, reason: error.reason)
        }
    }
}
