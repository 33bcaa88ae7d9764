/// How much of one event loop's writes may be on their way through the log. A small write has the
/// weight 1.
///
/// A slow disk or a far peer needs more under way for the same rate, so the window grows with the
/// shortest time that a write has taken. A flood lengthens all times, and would so open its own
/// window: the shortest time is therefore forgotten only after a period without one.
struct WriteWindow {
    private let weightMin: Int
    private(set) var weightMax: Int
    private var addedWeight = 0
    private var removedWeight = 0
    /// The first write of a batch, by the weight before it, and when it was handed over.
    private var probe: (after: Int, began: Int64)?
    private var handedWeight = 0
    private var shortest = Int64.max
    private var period = Period()

    private struct Period {
        var began: Int64?
        var shortest = Int64.max
        var probeCount = 0
        var wasFull = false
    }

    init(weightMin: Int) { (self.weightMin, weightMax) = (weightMin, weightMin) }

    var weight: Int { addedWeight &- removedWeight }
    var hasRoom: Bool { weight < weightMax }

    /// - Returns: the write's weight, for `remove`.
    mutating func add(bytes: Int, extraSteps: Int) -> UInt16 {
        let weight = UInt16(
            clamping: 1 + bytes / ReplicaLimits.bytesPerWeight
                + extraSteps / ReplicaLimits.stepsPerWeight
        )
        addedWeight &+= Int(weight)
        return weight
    }

    mutating func remove(weight: UInt16) {
        removedWeight &+= Int(weight)
        assert(self.weight >= 0, "a write is completed once")
    }

    mutating func noteFull() { period.wasFull = true }

    // MARK: Times, in microseconds

    /// What was added goes to the log now.
    mutating func handOver(at time: @autoclosure () -> Int64) {
        if probe == nil, addedWeight > handedWeight { probe = (handedWeight, time()) }
        handedWeight = addedWeight
    }

    /// A refusal says nothing of how long a write takes.
    mutating func cancelProbe() { probe = nil }

    mutating func measure(at time: Int64) {
        guard let (after, began) = probe, removedWeight > after else { return }
        probe = nil
        period.began = period.began ?? time
        period.shortest = min(period.shortest, time - began)
        period.probeCount += 1
        shortest = min(shortest, period.shortest)
        guard period.probeCount >= ReplicaLimits.windowProbesMin else { return }
        if time - (period.began ?? time) > ReplicaLimits.windowPeriodMicroseconds {
            if !period.wasFull { shortest = period.shortest }
            period = Period()
        }
        let scaled = weightMin * Int(shortest) / ReplicaLimits.windowMicroseconds
        weightMax = min(max(weightMin, scaled), weightMin * ReplicaLimits.windowFactorMax)
    }
}
