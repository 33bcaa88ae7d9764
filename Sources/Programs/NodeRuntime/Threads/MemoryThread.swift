import LMDB
import Logging
import NodeStore
import Platform
import RaftStore

/// The thread that fits the state's map to memory: it turns the kernel's read-ahead off when the
/// state outgrows memory, and releases mapped pages above `residentBytesMax`.
///
/// `@unchecked Sendable`: mutable state is used only by `turn` on its thread.
final class MemoryThread: @unchecked Sendable {
    private let currentState: CurrentState
    private let residentBytesMax: Int?
    private let logger: Logger
    private let thread = RepeatingThread(named: "roost-memory", wakeup: AutoResetEvent())
    private var appliedPaging = MapPaging.readAhead
    /// Where that mode was set. A replaced file frees its disk space only when nobody holds it.
    private weak var advised: Environment?
    private var nextCheck: Int64 = 0
    /// The memory that the process may use, as it was read last; 0 before the first reading.
    private var memoryBytes = 0
    /// Mapped bytes that a release cannot free: the program itself.
    private var programBytes = 0
    private var isFailing = false

    init(currentState: CurrentState, residentBytesMax: Int?, logger: Logger) {
        self.currentState = currentState
        self.residentBytesMax = residentBytesMax
        self.logger = logger
    }

    func start() throws { try thread.start { self.turn() } }

    func stop() { thread.stop() }

    /// - Returns: the milliseconds until the next turn.
    private func turn() -> Int64 {
        do {
            try choosePaging()
            try releaseMemory()
            isFailing = false
        } catch {
            if !isFailing { logger.warning("the state's memory cannot be managed: \(error)") }
            isFailing = true
        }
        return residentBytesMax == nil
            ? nextCheck - HostClock.monotonic() : RuntimeLimits.residentCheckMilliseconds
    }

    private func choosePaging() throws {
        let now = HostClock.monotonic()
        guard now >= nextCheck else { return }
        nextCheck =
            now + SharedTicks.pause(periodMilliseconds: RuntimeLimits.memoryCheckMilliseconds)
        let environment = currentState.environment
        let stateBytes = try environment.usedBytes()
        // A container's limit may change at any time, but reading it takes several files. So it is
        // read again only if a change could decide whether the state fits.
        if !MachineMemory.fits(stateBytes, in: min(memoryBytes, RuntimeLimits.shrunkMemoryBytes)) {
            memoryBytes = MemoryLimit.current().bytes
        }
        let fits = MachineMemory.fits(stateBytes, in: memoryBytes)
        let paging: MapPaging = fits ? .readAhead : .singlePages
        if advised === environment, paging == appliedPaging { return }
        try environment.setPaging(paging)
        advised = environment
        guard exchange(&appliedPaging, with: paging) != paging else { return }
        logger.notice(
            fits
                ? "the state fits into memory" : "the state outgrows memory: reads go to the disk",
            metadata: ["state_bytes": "\(stateBytes)", "memory_bytes": "\(memoryBytes)"]
        )
    }

    private func releaseMemory() throws {
        guard let residentBytesMax else { return }
        guard MachineMemory.mappedBytes() - programBytes > residentBytesMax else { return }
        try currentState.environment.releaseMemory()
        programBytes = MachineMemory.mappedBytes()
    }
}
