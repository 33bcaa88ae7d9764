import ConsulServer
import LogCommands
import SeededRandom
import Simulation
import Testing
import VirtualReplica

/// A watch on a prefix slept through the deletion of its parent, and its index went back. Here a
/// client waits on each kind of query, while random writes pass through the real handlers.
@Suite struct QueryIndexTests {
    @Test(arguments: RandomWrites.Area.allCases)
    func `a query whose result changes wakes, with a higher index`(area: RandomWrites.Area) throws {
        let node = try TestNode {
            $0.tokens.isEnabled = true
            $0.tokens.allowsByDefault = true
            $0.tokens.initialManagement = "root"
        }
        try node.raiseLevel()
        let client = try node.connect()
        var random = SeededGenerator(suite: "QueryIndexTests")
        var writes = RandomWrites(random: SeededGenerator(seed: random.next())) { path in
            let answer = try client.ask("GET", RandomWrites.target(path, token: "root"))
            return (answer.body, answer.index)
        }
        let watchers = try area.queries.map { try Watcher(of: $0, on: node) }
        for step in 1...150 {
            let write = try writes.next(in: area)
            switch write {
            case .request(let method, let path, let body):
                let answer = try client.ask(method, RandomWrites.target(path, token: "root"), body)
                try #require(![0, 400, 405].contains(answer.status), "\(write): \(answer.text)")
            case .reaping:
                let index = UInt64.random(in: 0...node.replica.index, using: &random)
                let command = ReapTombstones(throughIndex: index)
                try node.replica.leaderProposes(command.encode(CommandHeader()))
            }
            // Queries that exceed one pass of the loop are evaluated in the next ones.
            try node.replica.advance(milliseconds: 1)
            for watcher in watchers { try watcher.check(after: write, step: step) }
        }
        let idle = watchers.filter { !$0.hasChanged }.map(\.target)
        #expect(idle.count * 2 < watchers.count, "too few results changed")
    }
}

/// Keeps a blocking query open, and compares it with plain reads.
private final class Watcher {
    let target: String
    private(set) var hasChanged = false
    private let reader: TestClient
    private let waiter: TestClient
    private var last: TestAnswer
    private var highestIndex: UInt64

    init(of query: String, on node: TestNode) throws {
        target = RandomWrites.target(query, token: "root")
        (reader, waiter) = (try node.connect(), try node.connect())
        last = try reader.ask("GET", target)
        highestIndex = last.index
        try #require(last.index > 0, "\(query) has no index: \(last.text)")
        try block()
    }

    private func block() throws {
        try waiter.request("GET", "\(target)&index=\(last.index)&wait=10m")
    }

    func check(after write: RandomWrites.Write, step: Int) throws {
        let place: Comment = "\(target) after step \(step), \(write)"
        let woken = try waiter.received()
        let now = try reader.ask("GET", target)
        if (now.status, now.body) != (last.status, last.body) {
            hasChanged = true
            try #require(now.index > highestIndex, place)
            try #require(!woken.isEmpty, place)
        } else if write != .reaping || !target.contains("/kv/") {
            // Nothing is left of a reaped tombstone, so a list falls back to its entries' index.
            try #require(now.index >= last.index, place)
        }
        (last, highestIndex) = (now, max(highestIndex, now.index))
        if woken.isEmpty { return }
        let answer = TestAnswer(woken)
        try #require(answer.body == now.body && answer.index == now.index, place)
        try block()
    }
}
