import Raft
import Replica
import Watches

/// A request of a `Fleet`'s client. A refusal counts as no response.
final class FleetRequest {
    enum Kind: String, CaseIterable {
        case write
        case read
    }

    let kind: Kind
    fileprivate(set) var hasSucceeded = false

    fileprivate init(_ kind: Kind) { self.kind = kind }
}

/// The requests at one `FleetMember`, in the place of its event loops.
struct FleetRequests {
    /// The requests, indexed by the slots of their connections.
    private var all: [FleetRequest] = []
    private var reads: [(index: LogIndex, origins: [Origin])] = []
    private var applied = LogIndex.zero

    mutating func begin(_ kind: FleetRequest.Kind, payload: [UInt8]) -> (FleetRequest, LoopRequests)
    {
        let (request, slot) = (FleetRequest(kind), ClientSlot(rawValue: UInt32(all.count)))
        all.append(request)
        if kind == .write { return (request, LoopRequests(writing: payload, from: slot)) }
        return (request, LoopRequests(readingFrom: slot))
    }

    mutating func complete(by task: ApplyTask) {
        if case .barrier(let index, let origins) = task { reads.append((index, origins)) }
        if case .apply(let batch) = task {
            applied = batch.entries.last?.index ?? applied
            complete(batch.origins.map(\.origin))
        }
        for read in reads where read.index <= applied { complete(read.origins) }
        reads.removeAll { [applied] in $0.index <= applied }
    }

    private func complete(_ origins: [Origin]) {
        for origin in origins { all[Int(origin.slot.rawValue)].hasSucceeded = true }
    }
}
