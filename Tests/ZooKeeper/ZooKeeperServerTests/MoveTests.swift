import Bytes
import Clocks
import LogCommands
import NIOCore
import NIOEmbedded
import Raft
import Replica
import SeededRandom
import Testing
import VirtualReplica
import Watches
import ZooKeeperProtocol

@testable import ZooKeeperServer

@Suite("A connection that moves between event loops")
struct MoveTests {
    private let rules = CurrentAuthenticationRules()
    private let two: TwoLoops
    private let resident: MovingClient
    private let client: MovingClient

    init() throws {
        two = try TwoLoops { [rules] in $0.authentication = rules }
        (resident, client) = (try two.open(on: 0), try two.open(on: 1))
    }

    private func gather() throws {
        try two.beginGathering(client, beside: resident)
        try two.settle()
        try #require(two.loop(of: client) == 0)
    }

    private func paths(_ frames: [TestFrame]) throws -> [String] {
        try frames.filter { $0.header.xid == -1 }.map { try $0.event().path }
    }

    /// Commits a create that no loop has seen yet.
    private func commitCreate(_ path: String, by writer: MovingClient) throws {
        try writer.send(Ask.create(1, path))
        two.loops[two.loop(of: writer)].port.flushOutgoing()
        try two.node.replica.commitInputs()
    }

    @Test func `gathers under a light load, and goes home under a heavy one`() throws {
        try gather()
        two.passWindow(percent: 80)
        _ = try two.ask(client, Ask.ping)
        #expect(two.loop(of: client) == 0)
        two.passWindow(percent: 90)
        _ = try two.ask(client, Ask.ping)
        #expect(two.loop(of: client) == 1 && two.loop(of: resident) == 0)
        #expect(two.connectionCount == 2 && two.node.frontEnd.addressFill.used == 2)
        client.channel.close(promise: nil)
        try two.settle()
        #expect(two.connectionCount == 1 && two.node.frontEnd.addressFill.used == 1)
    }

    @Test func `keeps its identity, and loses it by rules that change during the move`() throws {
        let login = Ask.frame(-4, .auth) {
            $0.integer(Int32(0))
            $0.juteText("digest")
            $0.juteText("ann:pw")
        }
        _ = try two.ask(client, login)
        let before = try two.ask(client, Ask.frame(1, .whoAmI)).map(\.body)
        try gather()
        #expect(try two.ask(client, Ask.frame(2, .whoAmI)).map(\.body) == before)
        two.passWindow(percent: 90)
        try client.send(Ask.ping)
        two.run(0)
        _ = try client.received()
        rules.rules.requiredSchemes = ["sasl"]
        try two.settle()
        #expect(two.loop(of: client) == 1)
        #expect(try two.ask(client, Ask.read(3, .getData, "/")).map(\.header.error) == [-124])
    }

    /// - Parameter steps: how many of the move's three steps come before the change.
    @Test(arguments: 0...3)
    func `gets an event once, whenever it fires`(steps: Int) throws {
        _ = try two.ask(client, Ask.read(1, .exists, "/a", watch: true))
        try two.beginGathering(client, beside: resident)
        for loop in [0, 1, 0].prefix(steps) { two.run(loop) }
        try commitCreate("/a", by: resident)
        try two.settle()
        _ = try two.ask(resident, Ask.delete(2, "/a"))
        #expect(try paths(two.ask(client, Ask.ping)) == ["/a"])
        #expect(two.loop(of: client) == (steps < 2 ? 1 : 0) && two.connectionCount == 2)
    }

    @Test(arguments: 0...3, 0...1)
    func `yields to a newer connection of its session`(steps: Int, loop: Int) throws {
        try two.beginGathering(client, beside: resident)
        for loop in [0, 1, 0].prefix(steps) { two.run(loop) }
        let newer = try MovingClient(of: two.node.frontEnd, on: two.loops[loop].eventLoop)
        var writer = ByteWriter()
        client.resumption.encodeFrame(into: &writer)
        try newer.send(writer.bytes)
        two.loops[loop].port.flushOutgoing()
        try two.node.replica.commitInputs()
        try two.settle()
        #expect(newer.isOpen && !client.isOpen && two.connectionCount == 2)
    }

    @Test func `stays at home if it pipelines`() throws {
        for _ in 0..<20 {
            two.passWindow(percent: 20)
            _ = try two.ask(resident, Ask.ping)
            for _ in 0..<20 { _ = try two.ask(client, Ask.ping + Ask.ping) }
        }
        #expect(two.moveCount == 0)
    }

    @Test func `goes on where it is if no descriptor is free`() throws {
        client.hasDescriptor = false
        try two.beginGathering(client, beside: resident)
        #expect(try two.ask(client, Ask.create(1, "/a")).map(\.header.error) == [0])
        #expect(two.loop(of: client) == 1 && two.connectionCount == 2)
    }

    @Test func `waits at most a sweep for a loop that hangs`() throws {
        try two.beginGathering(client, beside: resident)
        try client.send(Ask.read(1, .exists, "/"))
        two.run(1)
        #expect(try client.frames().isEmpty)
        two.loops[1].eventLoop.advanceTime(by: .seconds(1))
        two.run(1)
        #expect(try client.frames().map(\.header.xid) == [1])
        try two.settle()
        #expect(two.loop(of: client) == 1 && two.connectionCount == 2)
    }

    @Test func `takes many watches home, and stays there`() throws {
        try gather()
        let watches = (0..<600).flatMap { Ask.read(1, .exists, "/\($0)", watch: true) }
        two.passWindow(percent: 20)
        try client.send(watches)
        for _ in 0..<10 { try two.node.replica.advance(milliseconds: 1) }
        try two.settle()
        #expect(try client.frames().count == 600)
        try two.beginGathering(client, beside: resident)
        try two.settle()
        #expect(two.loop(of: client) == 1)
        #expect(two.loops.map { $0.port.watches.count } == [0, 600])
    }

    @Test func `takes a persistent watch home`() throws {
        try gather()
        _ = try two.ask(client, Ask.watchTree(1, "/"))
        _ = try two.ask(resident, Ask.create(1, "/a"))
        #expect(try paths(client.frames()) == ["/a"] && two.loop(of: client) == 1)
    }

    @Test func `is disconnected in time, however often a server that is cut off moves it`() throws {
        var moveCounts: [Int] = []
        while client.isOpen, moveCounts.count < 100 {
            two.passWindow(percent: two.loop(of: client) == 0 ? 90 : 20)
            two.node.replica.sharedStatus.update { status in
                status.servers = [1, 2, 3].map {
                    .init(node: NodeID($0), name: "", address: "", isVoter: true)
                }
                status.asOf = two.node.replica.clock.monotonic()
                status.renewalsConfirmedAt = .zero
            }
            for loop in two.loops { loop.eventLoop.advanceTime(by: .milliseconds(100)) }
            try resident.send(Ask.ping)
            for _ in 0..<PlacementLimits.busyRequestsMin { _ = try two.ask(client, Ask.ping) }
            moveCounts.append(two.moveCount)
        }
        // The timeout lasts 100 windows.
        try #require((70...76).contains(moveCounts.count))
        #expect(moveCounts[50] >= 4 && moveCounts[50] == two.moveCount)
    }

    /// More seeds: `ROOST_SEED=100-400`.
    @Test(arguments: SeededGenerator.seeds(default: 1...6))
    func `misses and repeats nothing in any order of steps`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let clients = [resident, client, try two.open(on: 1), try two.open(on: 1)]
        let watched = (0..<400).map { "/\($0)" }
        for (each, path) in clients.flatMap({ each in watched.map { (each, $0) } }) {
            _ = try two.ask(each, Ask.read(1, .exists, path, watch: true))
        }
        var unsent = clients.map { _ in [UInt8]() }
        var xids = clients.map { _ in Int32(0) }
        var (created, windowCount) = ([String](), 0)
        for _ in 0..<12_000 {
            let (who, loop) = (
                Int.random(in: 0..<4, using: &random), Int.random(in: 0...1, using: &random)
            )
            switch Int.random(in: 0..<400, using: &random) {
            case ..<4:
                windowCount += 1
                two.passWindow(percent: windowCount % 40 == 7 ? 95 : 20)
            case ..<5: two.loops[loop].eventLoop.advanceTime(by: .milliseconds(300))
            case ..<15 where created.count < watched.count:
                // A watch that outlived its event would fire again at the deletion.
                let path = watched[created.count]
                created.append(path)
                unsent[who] += Ask.create(xids[who] + 1, path) + Ask.delete(xids[who] + 2, path)
                xids[who] += 2
            case ..<20:
                try clients[who].send(exchange(&unsent[who], with: []))
                for _ in 0..<PlacementLimits.busyRequestsMin {
                    xids[who] += 1
                    try clients[who].send(Ask.read(xids[who], .exists, "/"))
                }
            case ..<160:
                xids[who] += 1
                let isWrite = Int.random(in: 0..<8, using: &random) == 0
                unsent[who] +=
                    isWrite ? Ask.set(xids[who], "/", []) : Ask.read(xids[who], .exists, "/")
            case ..<280:
                let count = min(unsent[who].count, Int.random(in: 1...100, using: &random))
                try clients[who].send(Array(unsent[who].prefix(count)))
                unsent[who].removeFirst(count)
            case ..<340: two.run(loop)
            case ..<370: try two.node.replica.commitInputs()
            default: try two.loops[loop].port.deliver()
            }
        }
        for (each, rest) in zip(clients, unsent) { try each.send(rest) }
        for _ in 0..<20 {
            for loop in two.loops { loop.eventLoop.advanceTime(by: .milliseconds(1)) }
            try two.settle()
        }
        for (each, count) in zip(clients, xids) {
            let frames = try each.frames()
            let responses = frames.map(\.header).filter { $0.xid != -1 }
            #expect(
                responses.map(\.xid) == Array(1...count) && responses.allSatisfy { $0.error == 0 }
            )
            #expect(try paths(frames).sorted() == created.sorted())
            #expect(frames.map(\.header.zxid) == frames.map(\.header.zxid).sorted())
        }
        #expect(two.moveCount >= 3 && two.connectionCount == 4)
    }
}

@Suite("Whether one event loop suffices")
struct LoopChoiceTests {
    private func advice(_ reports: [(loop: Int, percent: Int, milliseconds: Int64)]) -> LoopChoice
        .Advice?
    {
        var choice = LoopChoice()
        return reports.map {
            let time = PreciseTime(microsecondsSinceBoot: $0.milliseconds * 1_000)
            return choice.advise(loop: $0.loop, percent: $0.percent, at: time)
        }.last
    }

    @Test func `loops gather only if both are busy and all fit into one`() {
        #expect(advice([(0, 30, 0), (1, 30, 50)]) == .gather)
        #expect(advice([(0, 30, 0), (2, 30, 0), (1, 30, 50)]) == .stay)
        #expect(advice([(0, 2, 0), (1, 30, 50)]) == .stay)
        #expect(advice([(0, 30, 0), (1, 2, 50)]) == .stay)
        #expect(advice([(0, 30, 0), (1, 30, 500)]) == .stay)
    }

    @Test func `a pause follows each spreading, and ends`() {
        #expect(advice([(0, 90, 0)]) == .spread)
        #expect(advice([(0, 90, 0), (0, 30, 2_800), (1, 30, 2_900)]) == .stay)
        #expect(advice([(0, 90, 0), (0, 30, 3_000), (1, 30, 3_100)]) == .gather)
    }

    @Test(arguments: [(15, 0), (35, 1)])
    func `a loop that hardly sleeps on a busy machine sends its guests home`(
        queuedPercent: Int,
        spreadCount: Int
    ) {
        var (window, choice) = (LoopWindow(loop: 0), LoopChoice())
        for number: Int64 in 0...1 {
            let usage = ThreadUsage(
                microseconds: number * 53_000,
                queuedMicroseconds: number * Int64(queuedPercent) * 1_000,
                majorFaults: 0
            )
            let time = PreciseTime(microsecondsSinceBoot: number * 100_000)
            window.advance(to: time, usage: usage, &choice)
        }
        #expect(window.spreadCount == spreadCount)
    }

    @Test func `a loop that waits for the disk sends its guests home`() {
        var (window, choice) = (LoopWindow(loop: 0), LoopChoice())
        for (number, faults) in [0, 1, 9].enumerated() {
            let time = PreciseTime(microsecondsSinceBoot: Int64(number) * 100_000)
            window.advance(
                to: time,
                usage: ThreadUsage(microseconds: 0, majorFaults: faults),
                &choice
            )
        }
        #expect(window.spreadCount == 1)
    }
}
