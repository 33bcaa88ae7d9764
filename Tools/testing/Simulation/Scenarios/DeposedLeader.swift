import Clocks

/// Reads at a leader that has not heard of its successor, whatever its clock says.
extension ScriptedCluster {
    /// A leader wakes up to reads, and its clock shows no time since a quorum confirmed it.
    func readAtPausedLeader() {
        let (old, new) = (run.hosts[0], run.hosts[1])
        serveReads(at: old)
        isolate(old)
        old.freeze(for: 6_000_000, in: run)
        elect(new)
        write(at: new)
        pass(seconds: 1)
        beginReads(at: old)
        run.pass(until: old.pausedUntil + 1_000_000)
    }

    /// The followers take their leader for dead, and replace it before its timeout has passed.
    func readAtRejectingLeader() {
        let (old, new) = (run.hosts[0], run.hosts[1])
        serveReads(at: old)
        run.network.reject(old.id, in: run)
        elect(new)
        write(at: new)
        beginReads(at: old)
        pass(seconds: 1)
        run.network.rejecting = []
    }

    /// Even with a lease, the first read of a term would wait for a barrier.
    private func serveReads(at leader: Host) {
        found(under: leader)
        beginReads(at: leader)
        pass(seconds: 1)
    }
}

extension Mutant {
    /// Less than the shortest election timeout, as a lease would be.
    static let leaseMilliseconds: Milliseconds = 400

    var readsByLease: Bool { self == .trustsOldWord || self == .trustsVotersToWait }
}
