import Clocks
package import ConsulProtocol
import DequeModule
import Fairness
import Replica
import Watches

/// The work on blocking queries that waits for a turn of the event loop. Each share has a lane, so
/// that one client's many queries do not delay another's.
final class QueryBacklog {
    enum Item {
        /// A query that was woken while the loop was saturated.
        case evaluation(BlockingQueryID)
        /// A query that was woken in a crowd.
        case wake(BlockingQueryID)
        indirect case portion(CrowdPortion)
    }

    private var queues: [ShareID: (lane: Lane, items: Deque<Item>)] = [:]

    /// Calls `BlockingQueries.takeTurn` for the item in a turn of the share.
    func append(_ item: Item, to share: ShareID, on loop: ConsulLoop) {
        queues[share, default: (Lane(share: share), [])].items.append(item)
        if let lane = queues[share]?.lane, !lane.isWaiting { wait(in: lane, on: loop) }
    }

    func removeAll() { queues = [:] }

    private func wait(in lane: Lane, on loop: ConsulLoop) {
        loop.replica.turns.wait(in: lane) { [weak self, weak loop, share = lane.share] in
            if let loop { self?.serve(share, on: loop) }
        }
    }

    private func serve(_ share: ShareID, on loop: ConsulLoop) {
        guard let lane = queues[share]?.lane, loop.beginReading() else { return }
        defer { loop.replica.end() }
        let turns = loop.replica.turns
        var turn = turns.begin(at: turns.now)
        while turns.allowsByClock(&turn, of: lane), let item = queues[share]?.items.popFirst() {
            loop.perform(loop.queries.takeTurn(item, of: share, on: loop))
        }
        loop.beginQueryBarrier()
        if queues[share]?.items.isEmpty == false {
            wait(in: lane, on: loop)
        } else {
            queues[share] = nil
            lane.cancel()
        }
        turns.end(turn, of: lane, at: turns.now)
    }
}

extension ConsulLimits {
    /// The most woken queries that are evaluated without a pause.
    package static let wokenQueriesMax = 512
}

extension ConsulLoop {
    func measuredAttempt(_ query: StateQuery) -> (result: QueryResult?, steps: Int) {
        let turns = replica.turns
        // This begins no turn of its own, so that the steps are charged to the turn that is
        // running.
        let (began, before) = (turns.now, turns.steps)
        let result = evaluator.attempt(query, on: self)
        let elapsed = Int((turns.now - began).microseconds) * FairnessLimits.stepsPerMicrosecond
        turns.spend(steps: max(0, before + elapsed - turns.steps))
        return (result, turns.steps - before)
    }
}
