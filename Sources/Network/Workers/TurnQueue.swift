import DequeModule
import Fairness

/// Decides which job runs next: round robin between clients, and in order for each.
struct TurnQueue {
    struct Entry: Sendable {
        let client: ShareID
        let interest: WorkerJob.Interest
        let run: @Sendable () -> Void
    }

    private let runningMax: Int
    private let runningPerClientMax: Int
    private let limits: WorkerLimits
    private var waiting: [ShareID: Deque<Entry>] = [:]
    private var waitingCount = 0
    /// The keys of `waiting`; the first has the next turn.
    private var order: Deque<ShareID> = []
    /// The client of each running job.
    private var running: [ShareID] = []

    init(runningMax: Int, runningPerClientMax: Int, limits: WorkerLimits) {
        self.runningMax = runningMax
        self.runningPerClientMax = runningPerClientMax
        self.limits = limits
    }

    /// - Returns: false if too many are waiting.
    mutating func append(_ entry: Entry) -> Bool {
        let own = waiting[entry.client]?.count ?? 0
        guard own < limits.waitingPerClientMax, own == 0 || waitingCount < limits.waitingMax else {
            return false
        }
        if own == 0 { order.append(entry.client) }
        waiting[entry.client, default: []].append(entry)
        waitingCount += 1
        return true
    }

    /// Takes the next job that may run now. Call `end` after it.
    mutating func begin() -> Entry? {
        guard running.count < runningMax, let place = order.firstIndex(where: mayRun) else {
            return nil
        }
        let client = order.remove(at: place)
        let entry = remove(at: 0, of: client)
        if waiting[client] != nil { order.append(client) }
        running.append(client)
        return entry
    }

    mutating func end(of client: ShareID) {
        if let place = running.firstIndex(of: client) { running.remove(at: place) }
    }

    /// Takes a job out, unless it has begun.
    mutating func remove(_ interest: WorkerJob.Interest, of client: ShareID) -> Entry? {
        guard let place = waiting[client]?.firstIndex(where: { $0.interest === interest }) else {
            return nil
        }
        let entry = remove(at: place, of: client)
        if waiting[client] == nil { order.removeAll { $0 == client } }
        return entry
    }

    private func mayRun(_ client: ShareID) -> Bool {
        running.count { $0 == client } < runningPerClientMax
    }

    private mutating func remove(at place: Int, of client: ShareID) -> Entry? {
        let entry = waiting[client]?.remove(at: place)
        if waiting[client]?.isEmpty == true { waiting[client] = nil }
        waitingCount -= 1
        return entry
    }
}
