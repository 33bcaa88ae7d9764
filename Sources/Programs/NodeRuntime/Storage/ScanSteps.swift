import RaftStore

/// Scans the state's file for damage, pass after pass, at a limited rate. Times are monotonic
/// milliseconds.
struct ScanSteps {
    private(set) var nextTurn: Int64
    private var scan: StateScan?
    private var bytesPerSecond = RuntimeLimits.scanBytesPerSecond

    /// A state that was not verified when it was opened gets its first pass at once, and faster.
    init(of state: StateDirectory, now: Int64) {
        nextTurn = now + RuntimeLimits.scanPauseMilliseconds
        if !state.isVerified { hurry(state, bytesPerSecond: RuntimeLimits.firstScanBytesPerSecond) }
    }

    var isBetweenPasses: Bool { scan == nil }

    /// Begins a new pass now.
    mutating func hurry(_ state: StateDirectory, bytesPerSecond: Int) {
        (scan, nextTurn) = (StateScan(of: state), 0)
        self.bytesPerSecond = bytesPerSecond
    }

    /// - Throws: `damaged`, or an error after which the step is repeated later.
    mutating func turn(_ state: StateDirectory, now: Int64) throws(StoreError) {
        guard now >= nextTurn else { return }
        var pass = scan ?? StateScan(of: state)
        let bytes = max(RuntimeLimits.scanStepBytes, bytesPerSecond / 200)
        nextTurn = now + RuntimeLimits.scanPauseMilliseconds
        defer { scan = pass.isComplete ? nil : pass }
        try pass.advance(bytesMax: bytes, in: state)
        if pass.isComplete {
            bytesPerSecond = RuntimeLimits.scanBytesPerSecond
        } else {
            nextTurn = now + Int64(bytes * 1_000 / bytesPerSecond)
        }
    }
}
