import AgentAPI
import Daemon
import Foundation
import Platform

extension HostFacts {
    /// The architecture, system and processor count under Go's names, for `consul info`.
    static var runtime: [String: String] {
        #if arch(arm64)
            let architecture = "arm64"
        #else
            let architecture = "amd64"
        #endif
        let count = "\(ProcessInfo.processInfo.activeProcessorCount)"
        return ["arch": architecture, "os": "linux", "cpu_count": count, "max_procs": count]
    }

    /// The distribution's description. Unlike the other facts, it may have to come from a disk.
    static func readRelease() -> [String: String] { fields(of: "/etc/os-release", separator: "=") }

    /// Reads the facts of this machine. What cannot be read is left out.
    static func current(release: [String: String]) -> HostFacts {
        var facts = HostFacts()
        facts.name = HostProcess.hostName
        facts.uptimeSeconds = Int(bootMilliseconds() / 1_000)
        facts.kernelVersion = lines(of: "/proc/sys/kernel/osrelease").first ?? ""
        facts.platform = release["ID"] ?? ""
        facts.platformVersion = release["VERSION_ID"] ?? ""
        facts.processorModel = fields(of: "/proc/cpuinfo", separator: ":")["model name"] ?? ""
        facts.processorCount = ProcessInfo.processInfo.activeProcessorCount
        let memory = fields(of: "/proc/meminfo", separator: ":")
            .compactMapValues { Int($0.prefix(while: \.isNumber)) }
        if let total = memory["MemTotal"], let free = memory["MemAvailable"] {
            facts.memory = Space(totalBytes: total << 10, freeBytes: free << 10)
        }
        facts.disk = (try? FileSystem.space(at: "/")).map {
            Space(totalBytes: $0.totalBytes, freeBytes: $0.freeBytes)
        }
        return facts
    }

    private static func lines(of path: String) -> [String] {
        FileSystem.textIfReadable(path).split(separator: "\n").map(String.init)
    }

    private static func fields(of path: String, separator: Character) -> [String: String] {
        let pairs = lines(of: path).compactMap { line -> (String, String)? in
            let parts = line.split(separator: separator, maxSplits: 1)
                .map { $0.trimmingCharacters(in: CharacterSet(charactersIn: " \t\"")) }
            return parts.count == 2 ? (parts[0], parts[1]) : nil
        }
        return Dictionary(pairs) { first, _ in first }
    }
}
