import Disk
import Foundation
import RaftStore
import ZooKeeperProtocol

/// Facts about this process from the operating system, for the four-letter words.
enum ProcessProbe {
    static func facts(dataDirectory: String) -> ProcessFacts {
        var facts = ProcessFacts()
        facts.dataDirectory = URL(fileURLWithPath: dataDirectory).path
        facts.logDirectory = DataDirectory.logPath(facts.dataDirectory)
        facts.hostName = ProcessInfo.processInfo.hostName
        facts.osArchitecture = kernel("arch")
        facts.osVersion = kernel("osrelease")
        facts.userName = NSUserName()
        facts.userHome = NSHomeDirectory()
        facts.workingDirectory = FileManager.default.currentDirectoryPath
        return facts
    }

    static func usage(dataDirectory: String) -> ProcessUsage {
        var usage = ProcessUsage()
        let log = DataDirectory.logPath(dataDirectory)
        usage.logBytes = bytes(below: log)
        // Not a difference of two sums: files come and go between them.
        usage.dataBytes = bytes(below: dataDirectory, except: log)
        usage.openFiles = names(in: "/proc/self/fd").count
        if let limit = SystemIdentity.openFilesMax() { usage.maxFiles = limit }
        return usage
    }

    static func resources() -> ProcessResources {
        var resources = ProcessResources()
        resources.openFiles = UInt64(names(in: "/proc/self/fd").count)
        resources.openFilesMax = SystemIdentity.openFilesMax().map { UInt64($0) }
        // The fields after the command name in parentheses, which may contain anything; the state
        // is field 3.
        let status = text("/proc/self/stat")
        let fields = status[(status.lastIndex(of: ")") ?? status.startIndex)...].split(
            separator: " "
        )
        func field(_ number: Int) -> Double {
            number - 2 < fields.count ? Double(fields[number - 2]) ?? 0 : 0
        }
        let ticks = Double(max(1, sysconf(Int32(_SC_CLK_TCK))))
        resources.processorSeconds = (field(14) + field(15)) / ticks
        resources.residentBytes = UInt64(field(24)) * UInt64(max(1, sysconf(Int32(_SC_PAGESIZE))))
        let boot = text("/proc/stat").split(separator: "\n").first { $0.hasPrefix("btime ") }
        resources.startSeconds = (boot.flatMap { Double($0.dropFirst(6)) } ?? 0) + field(22) / ticks
        return resources
    }

    private static func text(_ path: String) -> String {
        guard let bytes = try? FileSystem.contents(path) else { return "" }
        return String(decoding: bytes, as: UTF8.self)
    }

    private static func kernel(_ name: String) -> String {
        let text = try? String(contentsOfFile: "/proc/sys/kernel/\(name)", encoding: .utf8)
        return (text ?? "").trimmingCharacters(in: .whitespacesAndNewlines)
    }

    private static func names(in directory: String) -> [String] {
        (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
    }

    /// Allocated blocks, not file sizes as ZooKeeper adds up: LMDB's files are sparse and as long
    /// as the map may grow. Symbolic links are followed.
    /// - Parameter depth: levels of directories, which a link could continue for ever.
    private static func bytes(below directory: String, except: String = "", depth: Int = 4)
        -> UInt64
    {
        var total: UInt64 = 0
        for name in (try? FileSystem.list(directory)) ?? [] {
            let path = "\(directory)/\(name)"
            guard path != except, let status = try? FileSystem.status(path) else { continue }
            total += UInt64(clamping: status.allocatedBytes)
            if status.isDirectory, depth > 1 { total += bytes(below: path, depth: depth - 1) }
        }
        return total
    }
}

/// Resources this process has used; zeros where unknown.
struct ProcessResources: Sendable {
    var processorSeconds = 0.0
    var residentBytes: UInt64 = 0
    var openFiles: UInt64 = 0
    var openFilesMax: UInt64?
    var startSeconds = 0.0
}
