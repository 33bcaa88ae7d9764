internal import Glibc

/// A process as /proc shows it.
struct ProcessEntry: Equatable {
    let id: pid_t
    let parent: pid_t
    /// Whether a signal, as opposed to a debugger, has stopped the process.
    let isStopped: Bool
    /// When the process started, in clock ticks since the boot.
    let startTicks: UInt64

    /// - Parameter line: "PID (NAME) STATE PARENT ...", where NAME may contain anything.
    init?(id: pid_t, line: [UInt8]) {
        guard let bracket = line.lastIndex(of: UInt8(ascii: ")")) else { return nil }
        let fields = String(decoding: line[bracket...], as: UTF8.self).split(separator: " ")
        guard fields.count > 20, let parent = pid_t(fields[2]),
            let startTicks = UInt64(fields[20])
        else { return nil }
        (self.id, self.parent, self.startTicks) = (id, parent, startTicks)
        isStopped = fields[1] == "T"
    }
}

/// Finds processes in /proc. Finds none if /proc is missing or belongs to another PID namespace.
enum ProcessTable {
    /// The most passes of a search for new processes. A process that keeps forking and cannot be
    /// signalled would otherwise prolong it forever.
    private static let passesMax = 100

    private static let isUsable: Bool = {
        var target = [CChar](repeating: 0, count: 32)
        return unsafe readlink("/proc/self", &target, target.count - 1) > 0
            && atoi(target) == getpid()
    }()

    static func entry(of id: pid_t) -> ProcessEntry? {
        // A process that cannot be read has ended, or is another user's.
        guard isUsable, let line = try? FileSystem.contents("/proc/\(id)/stat") else { return nil }
        return ProcessEntry(id: id, line: line)
    }

    /// The chosen children of this process and all below them; parents before their children.
    static func descendants(through isChosen: (ProcessEntry) -> Bool) -> [ProcessEntry] {
        let names = (try? FileSystem.list("/proc")) ?? []
        var children = Dictionary(grouping: names.compactMap { pid_t($0).flatMap(entry) }) {
            $0.parent
        }
        var found = (children.removeValue(forKey: getpid()) ?? []).filter(isChosen)
        var next = 0
        while next < found.count {
            found += children.removeValue(forKey: found[next].id) ?? []
            next += 1
        }
        return found
    }

    /// Sends SIGKILL or SIGSTOP to `descendants`, also to those that were forked meanwhile.
    static func halt(by signal: Int32, through isChosen: (ProcessEntry) -> Bool) {
        var reached: Set<pid_t> = []
        for _ in 0..<passesMax {
            let new = descendants(through: isChosen).filter { reached.insert($0.id).inserted }
            if new.isEmpty { return }
            for process in new { kill(process.id, signal) }
        }
    }
}
