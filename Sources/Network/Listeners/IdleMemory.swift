import NIOCore
import Platform
import Synchronization

/// The memory that no part of the process uses, from which an exhausted `AddressBudget` borrows.
/// It is measured, since the budgets know neither the state's memory nor the errors of their own
/// estimates. It is thread-safe.
package final class IdleMemory: Sendable {
    package static let process = IdleMemory(of: MemoryBudget.process.bytes, measure: anonymousBytes)

    private let usedBytesMax: Int
    private let measure: @Sendable () -> Int?
    /// The last measurement plus the loans since, and when to measure again.
    private let usage = Mutex((bytes: 0, until: NIODeadline.distantPast))
    private let lent = Atomic(0)

    /// - Parameter measure: returns the bytes in use. While it returns nil, nothing is lent.
    package init(of bytes: Int, measure: @escaping @Sendable () -> Int?) {
        // The other half stays free for the uses that have not claimed their own shares yet.
        usedBytesMax = (bytes - ListenerLimits.programBytes) / 2
        self.measure = measure
    }

    /// The loans of all budgets that are not repaid yet.
    var lentBytes: Int { lent.load(ordering: .relaxed) }

    func repay(_ bytes: Int) { lent.subtract(bytes, ordering: .relaxed) }

    /// - Parameter isModest: whether the loan may use the margin that larger loans leave.
    func lend(_ bytes: Int, isModest: Bool, now: NIODeadline = .now()) -> Bool {
        let margin = isModest ? usedBytesMax / ListenerLimits.modestMarginOneIn : 0
        return usage.withLock { usage in
            if now >= usage.until {
                guard let used = measure() else { return false }
                usage = (used, now + .milliseconds(ListenerLimits.measureMilliseconds))
            }
            guard usage.bytes + bytes <= usedBytesMax + margin else { return false }
            usage.bytes += bytes
            lent.add(bytes, ordering: .relaxed)
            return true
        }
    }

    /// Whether the process has room for a burst that cannot wait. Each call measures anew.
    package static func hasRoomForBurst() -> Bool {
        anonymousBytes() ?? 0 < MemoryBudget.process.bytes / 8 * ListenerLimits.burstEighths
    }

    private static func anonymousBytes() -> Int? {
        let lines = FileSystem.textIfReadable("/proc/self/status").utf8.split(separator: 0x0a)
        guard let line = lines.first(where: { $0.starts(with: "RssAnon:".utf8) }) else {
            return nil
        }
        return Int(Substring(line).filter(\.isNumber)).map { $0 << 10 }
    }
}
