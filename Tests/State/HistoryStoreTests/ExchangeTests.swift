import SeededRandom
import Testing

@testable import HistoryStore

@Suite struct ExchangeTests {
    private let node: ScratchHistory
    private let peer: ScratchHistory

    init() throws {
        node = try ScratchHistory()
        peer = try ScratchHistory()
        peer.apply(through: 2_000, batch: 17)
    }

    /// Runs the exchange for a minute, with the peers numbered from 0.
    /// - Parameter copies: how often a message arrives.
    /// - Returns: the number of requests.
    @discardableResult
    private func fill(from peers: [ScratchHistory?], copies: () -> Int = { 1 }) -> Int {
        var exchange = HistoryExchange(node.history)
        var requests = 0
        for now in stride(from: 0 as Int64, to: 60_000, by: 100) {
            node.tend()
            let numbers = peers.indices.map(UInt64.init)
            guard let (request, number) = exchange.request(peers: numbers, now: now) else {
                continue
            }
            requests += 1
            guard let asked = peers[Int(number)] else { continue }
            var other = HistoryExchange(asked.history)
            guard let response = other.receive(request, from: 9, now: now) else { continue }
            for _ in 0..<copies() { _ = exchange.receive(response, from: number, now: now) }
        }
        return requests
    }

    @Test(arguments: 0..<10 as Range<UInt64>)
    func `a snapshot's hole is filled though messages are lost and repeated`(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        node.apply(through: .random(in: 0...900, using: &random))
        node.install(snapshotAt: .random(in: 1_000...1_900, using: &random))
        node.apply(through: 2_000)
        #expect(node.history.obstacle(after: 0) == .fetching)
        fill(from: [nil, peer]) { .random(in: 0...3, using: &random) }
        #expect(node.hasAll())
        try node.reopen()
        #expect(node.hasAll())
    }

    @Test func `a segment that is larger than a response stays one file`() throws {
        let source = try ScratchHistory(bytes: 64 << 20, changes: Changes(valueBytes: 10_000))
        node.changes = source.changes
        node.retention = source.retention
        try node.reopen()
        source.apply(through: 150)
        node.install(snapshotAt: 150)
        #expect(fill(from: [source]) > 3)
        #expect(node.hasAll())
        #expect(node.files.count == 1)
    }

    @Test func `parts come from the peers that have them`() throws {
        let early = try ScratchHistory()
        early.apply(through: 1_200)
        let late = try ScratchHistory()
        late.install(snapshotAt: 1_100)
        late.apply(through: 2_000)
        node.install(snapshotAt: 2_000)
        fill(from: [early, late])
        #expect(node.hasAll())
    }

    @Test func `a damaged file is fetched again`() throws {
        node.apply(through: 2_000)
        try node.flipBit(in: node.files[2], at: 500)
        #expect(node.read(after: 0).end == .fetching)
        fill(from: [peer])
        #expect(node.hasAll())
    }

    @Test func `a peer does not pass its own damage on`() throws {
        try peer.flipBit(in: peer.files[2], at: 500)
        node.install(snapshotAt: 2_000)
        fill(from: [peer])
        #expect(node.history.oldest == peer.history.oldest)
        #expect(node.hasAll(after: node.history.oldest))
        #expect(node.history.obstacle(after: 0) == .tooOld(oldest: peer.history.oldest))
    }

    @Test func `fetching ends where the size is reached`() throws {
        node.retention = HistoryRetention(seconds: 86_400, bytes: 100 << 10)
        try node.reopen(applied: 2_000)
        #expect(fill(from: [peer]) < 6)
        #expect(try (60 << 10...100 << 10).contains(node.diskBytes))
        #expect(node.hasAll(after: node.history.oldest))
    }

    @Test func `silent peers are given up, and asked less and less`() {
        node.install(snapshotAt: 2_000)
        #expect((12...36).contains(fill(from: [nil, nil])))
        #expect(node.history.obstacle(after: 0) == .tooOld(oldest: 2_000))
    }

    @Test func `records of a corrupt state go to nobody, and are replaced`() throws {
        node.changes.valueBytes = 99
        node.apply(through: 1_000)
        node.history.distrust()
        node.apply(after: 1_000, through: 1_500)
        var exchange = HistoryExchange(node.history)
        let request = HistoryMessage.request(IndexRange(after: 0, through: 1_500))
        #expect(exchange.receive(request, from: 1, now: 0) == .declined(through: 1_500))
        node.install(snapshotAt: 1_400)
        #expect(try node.diskBytes == 0)
        node.changes = peer.changes
        node.apply(through: 2_000)
        fill(from: [peer])
        #expect(node.hasAll())
    }

    @Test func `records that do not decode, or lie outside their range, are not stored`() {
        node.install(snapshotAt: 100)
        var exchange = HistoryExchange(node.history)
        let records = node.changes.slice(after: 0, through: 100).records
        let slices = [
            HistorySlice(after: 0, through: 100, records: records.dropLast()),
            HistorySlice(after: 50, through: 100, records: records),
            HistorySlice(after: .max, through: 100, records: []),
        ]
        for slice in slices { _ = exchange.receive(.records(slice, time: 0), from: 1, now: 0) }
        #expect(node.history.status.byteCount == 0)
    }

    @Test func `a silent peer gets more time for each request`() {
        var filler = HoleFiller()
        let hole = IndexRange(after: 0, through: 10)
        let asked = (0..<7_000 as Range<Int64>).filter {
            filler.next(hole: hole, peers: [1], now: $0) != .wait
        }
        #expect(asked == [0, 1_000, 3_000])
    }

    @Test func `requests keep the rate`() {
        var filler = HoleFiller()
        let hole = IndexRange(after: 0, through: 10)
        #expect(filler.next(hole: hole, peers: [1, 2], now: 0) == .ask(peer: 1))
        #expect(filler.next(hole: hole, peers: [1, 2], now: 1) == .wait)
        filler.declined(through: 10, by: 1)
        #expect(filler.next(hole: hole, peers: [1, 2], now: 2) == .ask(peer: 2))
        filler.filled(byteCount: HistoryLimits.fetchBytesPerSecond / 2, by: 2, now: 3)
        #expect(filler.next(hole: hole, peers: [1, 2], now: 502) == .wait)
        #expect(filler.next(hole: hole, peers: [1, 2], now: 503) == .ask(peer: 2))
    }
}
