/// Checks whether one order of operations explains everything the clients of a register did and
/// saw.
///
/// The search is Wing and Gong's with Lowe's cache of configurations, as in Porcupine: it orders
/// operations one by one, none before one that had ended when it began, and backtracks at dead
/// ends. By locality (Herlihy and Wing) each key is checked separately.
package struct LinearizabilityChecker {
    package struct Operation: Sendable {
        package enum Kind: Sendable {
            /// Writes the value; writing 0 deletes the key.
            case write(Int64)
            /// Writes `new` if the value is `expected`; 0 is no value.
            case swap(expected: Int64, new: Int64)
            case read
        }

        package var kind: Kind
        package var called: Int64
        /// When the response came. Without one, the operation may take effect at any later time.
        package var returned: Int64?
        /// The value that a read returned.
        package var observed: Int64 = 0
        /// The result of a swap; nil without a response.
        package var succeeded: Bool?
        /// Whether it is a read in Consul's default mode.
        var isDefaultRead = false
        /// Writes without a response whose values nobody read, and that may have taken effect
        /// before this operation ended.
        var unseenWritesBefore = 0

        package init(kind: Kind, called: Int64, returned: Int64? = nil) {
            self.kind = kind
            self.called = called
            self.returned = returned
        }

        /// The value it writes, if any.
        var newValue: Int64? {
            switch kind {
            case .write(let value): value == 0 ? nil : value
            case .swap(_, let new): new
            case .read: nil
            }
        }

        /// Stands for a value that nobody read.
        static let unseen: Int64 = -1

        /// The register afterwards; nil if the operation is impossible in this state. An unseen
        /// write explains one swap that failed although the value was as expected, and is then used
        /// up.
        func apply(to state: State) -> State? {
            var next = state
            switch kind {
            case .write(let new): next.value = new
            case .read: return observed == state.value ? state : nil
            case .swap(let expected, let new):
                let isExpected = state.value == expected
                if isExpected, succeeded != false {
                    next.value = new
                } else if isExpected {
                    guard unseenWritesBefore > state.unseenWrites else { return nil }
                    next = State(value: Operation.unseen, unseenWrites: state.unseenWrites + 1)
                } else if succeeded == true {
                    return nil
                }
            }
            return next
        }
    }

    /// The register at one point of an order.
    struct State: Hashable {
        var value: Int64 = 0
        /// Unseen writes in the order so far.
        var unseenWrites = 0
    }

    package enum Verdict: Hashable, Sendable {
        case linearizable
        case violated
        /// The search exceeded its limit.
        case undecided
    }

    package init() {}

    package private(set) var operations: [Operation] = []

    package mutating func add(_ operation: Operation) {
        // A read without a response has no information.
        if case .read = operation.kind, operation.returned == nil { return }
        operations.append(operation)
    }

    package func judge(stepsMax: Int = 2_000_000) -> Verdict {
        var search = Search(simplified)
        return search.run(stepsMax: stepsMax)
    }

    /// The promise that a history breaks if it is not linearizable. Reads are to blame if the
    /// history is linearizable without them.
    var brokenPromise: Promise {
        var rest = self
        rest.operations.removeAll(where: \.isDefaultRead)
        if rest.judge() != .violated { return .defaultReads }
        rest.operations.removeAll { if case .read = $0.kind { true } else { false } }
        return rest.judge() == .violated ? .oneOrderOfWrites : .consistentReads
    }

    /// The same history with fewer open operations. A write without a response whose value was read
    /// took effect before that read. One whose value was never read can only explain a failed swap,
    /// so it is removed and counted for such swaps.
    private var simplified: [Operation] {
        let closed = closingSeenWrites
        var kept: [Operation] = []
        var unseen: [Int64] = []
        for operation in closed {
            if operation.returned == nil, operation.newValue != nil {
                unseen.append(operation.called)
            } else {
                kept.append(operation)
            }
        }
        for position in kept.indices where kept[position].succeeded == false {
            let returned = kept[position].returned ?? .max
            kept[position].unseenWritesBefore = unseen.count { $0 < returned }
        }
        return kept
    }

    /// Ends open writes whose values were read. A swap ended this way succeeded, so it read a value
    /// too, which may end further writes.
    private var closingSeenWrites: [Operation] {
        var operations = self.operations
        var isChanged = true
        while isChanged {
            isChanged = false
            let seenBy = LinearizabilityChecker.firstSightings(in: operations)
            for position in operations.indices where operations[position].returned == nil {
                guard let value = operations[position].newValue, let seen = seenBy[value] else {
                    continue
                }
                operations[position].returned = max(seen, operations[position].called)
                if case .swap = operations[position].kind { operations[position].succeeded = true }
                isChanged = true
            }
        }
        return operations
    }

    /// For each value the end of the first operation that read it.
    private static func firstSightings(in operations: [Operation]) -> [Int64: Int64] {
        var first: [Int64: Int64] = [:]
        for operation in operations {
            guard let returned = operation.returned else { continue }
            var seen: Int64?
            switch operation.kind {
            case .read: seen = operation.observed
            case .swap(let expected, _): if operation.succeeded == true { seen = expected }
            case .write: break
            }
            if let seen, seen != 0 { first[seen] = min(first[seen] ?? .max, returned) }
        }
        return first
    }
}

/// The search over one history.
private struct Search {
    private struct Event {
        var operation: Int
        var isCall: Bool
        /// Neighbours in the linked list of remaining events; 0 is the head.
        var next = 0
        var previous = 0
        /// The position of the return that belongs to this call.
        var match = 0
    }

    private struct Configuration: Hashable {
        var done: [UInt64]
        var state: LinearizabilityChecker.State
    }

    private let operations: [LinearizabilityChecker.Operation]
    private var events: [Event]
    private var done: [UInt64]
    private var state = LinearizabilityChecker.State()
    private var visited: Set<Configuration> = []
    private var chosen: [(event: Int, state: LinearizabilityChecker.State)] = []

    init(_ operations: [LinearizabilityChecker.Operation]) {
        self.operations = operations
        done = [UInt64](repeating: 0, count: operations.count / 64 + 1)
        var points: [(time: Int64, isReturn: Bool, operation: Int)] = []
        for (number, operation) in operations.enumerated() {
            points.append((operation.called, false, number))
            points.append((operation.returned ?? .max, true, number))
        }
        points.sort { ($0.time, $0.isReturn ? 1 : 0) < ($1.time, $1.isReturn ? 1 : 0) }
        events = [Event(operation: -1, isCall: false)]
        var calls = [Int](repeating: 0, count: operations.count)
        for point in points {
            let place = events.count
            events.append(Event(operation: point.operation, isCall: !point.isReturn))
            events[place].previous = place - 1
            events[place - 1].next = place
            if point.isReturn {
                events[calls[point.operation]].match = place
            } else {
                calls[point.operation] = place
            }
        }
    }

    mutating func run(stepsMax: Int) -> LinearizabilityChecker.Verdict {
        var place = events[0].next
        var steps = 0
        while events[0].next != 0 {
            steps += 1
            if steps > stepsMax { return .undecided }
            if place != 0, events[place].isCall {
                place = tried(place) ? events[0].next : events[place].next
            } else {
                // An operation's return is reached before it was ordered, so the last choice was
                // wrong.
                guard let last = chosen.popLast() else { return .violated }
                state = last.state
                mark(events[last.event].operation, false)
                restore(last.event)
                place = events[last.event].next
            }
        }
        return .linearizable
    }

    /// Orders a call next, unless that leads to a known configuration.
    private mutating func tried(_ place: Int) -> Bool {
        let operation = events[place].operation
        guard let new = operations[operation].apply(to: state) else { return false }
        mark(operation, true)
        guard visited.insert(Configuration(done: done, state: new)).inserted else {
            mark(operation, false)
            return false
        }
        chosen.append((place, state))
        state = new
        remove(place)
        return true
    }

    private mutating func mark(_ operation: Int, _ isDone: Bool) {
        let bit: UInt64 = 1 << UInt64(operation % 64)
        if isDone { done[operation / 64] |= bit } else { done[operation / 64] &= ~bit }
    }

    private mutating func remove(_ place: Int) {
        for each in [place, events[place].match] {
            events[events[each].previous].next = events[each].next
            if events[each].next != 0 { events[events[each].next].previous = events[each].previous }
        }
    }

    private mutating func restore(_ place: Int) {
        for each in [events[place].match, place] {
            events[events[each].previous].next = each
            if events[each].next != 0 { events[events[each].next].previous = each }
        }
    }
}
