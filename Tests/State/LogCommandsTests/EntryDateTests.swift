import Bytes
import LogCommands
import Testing

@Suite struct EntryDateTests {
    /// The index at a time, or the two that are offered. Times are in seconds.
    private func found(at time: Double, in dates: [Double], now: Double = 99_000) -> [UInt64] {
        var search = TimeSearch(for: Int64(time * 1_000), now: Int64(now * 1_000))
        for (index, date) in zip(UInt64(1)..., dates) {
            search.add(index: index, time: Int64(date * 1_000))
        }
        do { try search.finish() } catch { return [error.first, error.last] }
        return [search.last?.index ?? 0]
    }

    @Test func `a time means the state before the first later entry`() {
        #expect([5, 20, 25, 40].map { found(at: $0, in: [10, 20, 30]) } == [[0], [2], [2], [3]])
        #expect(found(at: 20, in: [10, 20.2, 19.9, 30]) == [1], "leaders' clocks differ a little")
    }

    @Test func `a clock that was ahead for a moment concerns only the times that it skipped`() {
        let dates: [Double] = [10, 20, 7_230, 40, 50, 8_000, 8_010]
        #expect(found(at: 15, in: dates) == [1])
        #expect(found(at: 35, in: dates) == [2, 3])
        #expect(found(at: 45, in: dates) == [2, 4])
        #expect(found(at: 8_005, in: dates) == [6])
    }

    @Test func `a date in the future is known to be the wrong one`() {
        #expect(found(at: 45, in: [10, 7_230, 40, 50], now: 60) == [3])
    }

    @Test func `a clock that was behind for a moment concerns only the times that it repeated`() {
        let dates: [Double] = [100, 110, 120, 130, 140, 115, 160, 170]
        #expect([105, 125, 165].map { found(at: $0, in: dates) } == [[1], [3, 6], [7]])
    }

    /// Below level 9 the dates of keys stayed ahead for ever, and a restore lacked their writes.
    @Test func `dates that stayed ahead are found out by the reader's clock or by later ones`() {
        #expect(found(at: 45, in: [10, 7_230, 7_240, 7_250], now: 60) == [1, 4])
        #expect(found(at: 105, in: [100, 110, 120, 130, 140, 150, 125, 135]) == [1, 6])
    }

    @Test func `extreme dates do not trap`() {
        var search = TimeSearch(for: 5, now: .max)
        search.add(index: 1, time: .max)
        search.add(index: 2, time: .min)
        #expect(throws: TimeSearch.Ambiguity.self) { try search.finish() }
    }

    @Test func `a command carries both times, and the next leader stamps it anew`() throws {
        let command = DestroyConsulSession(id: "s")
        var payload = command.encode(CommandHeader(timeMilliseconds: 5))
        CommandHeader.addSteadyTime(77, to: &payload)
        let (header, _) = try Command.decode(payload.rawSpan)
        #expect(header.timeMilliseconds == 5 && header.steadyMilliseconds == 77)
        #expect(CommandHeader.time(of: payload.rawSpan) == 5)
        #expect(CommandHeader.steadyTime(of: payload.rawSpan) == 77)
        #expect(command.encode(header) == payload)
        CommandHeader.stamp(&payload, timeMilliseconds: 6)
        #expect(payload == command.encode(CommandHeader(timeMilliseconds: 6)))
    }
}
