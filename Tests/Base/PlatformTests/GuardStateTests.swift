import Glibc
import Testing

@testable import Platform

@Suite struct GuardStateTests {
    private var state = GuardState(killDelay: 5_000)

    private mutating func tick(
        _ now: Int64,
        isHolderStopped: Bool = false,
        hasProcesses: Bool = true
    ) -> [GuardState.Action] {
        state.tick(now: now, isHolderStopped: isHolderStopped, hasProcesses: hasProcesses)
    }

    @Test mutating func `what a command leaves that ends by itself is left alone`() {
        state.commandEnded(status: 7 << 8, wasSignalled: false, now: 0)
        #expect(tick(0) == [.report(status: 7 << 8, isLate: false)])
        #expect(tick(60_000) == [])
        #expect(state.received(.finish, now: 60_000) == [.exit])
    }

    @Test(arguments: [(SIGKILL, false), (SIGSEGV, false), (0, true)])
    mutating func `after a signal the lock is kept until the rest has gone`(
        status: Int32,
        wasSignalled: Bool
    ) {
        state.commandEnded(status: status, wasSignalled: wasSignalled, now: 0)
        #expect(tick(4_999) == [])
        #expect(tick(5_000) == [.kill, .report(status: status, isLate: false)])
    }

    @Test mutating func `a holder that dies takes all processes with it`() {
        #expect(state.received(nil, now: 0) == [.forward(SIGTERM), .resume])
        #expect(tick(4_999) == [])
        #expect(tick(5_000) == [.kill, .exit])
    }

    @Test mutating func `a holder that dies before it has the report leaves nothing`() {
        state.commandEnded(status: 0, wasSignalled: false, now: 0)
        #expect(tick(0) == [.report(status: 0, isLate: false)])
        #expect(state.received(nil, now: 1) == [.forward(SIGTERM), .resume])
        #expect(tick(2, hasProcesses: false) == [.exit])
    }

    @Test mutating func `nothing outlives both its holder and the deadline`() {
        _ = state.received(.deadline(milliseconds: 2_000), now: 0)
        _ = state.received(nil, now: 0)
        #expect(tick(2_000) == [.kill, .exit])
    }

    @Test mutating func `the command follows its holder's stop, after a moment for its own`() {
        #expect(tick(0, isHolderStopped: true) == [])
        #expect(tick(GuardState.stopDelay, isHolderStopped: true) == [.stop])
        #expect(tick(1_000, isHolderStopped: true) == [])
        #expect(tick(1_001) == [.resume])
    }

    @Test mutating func `a deadline that is not moved ends the command`() {
        _ = state.received(.deadline(milliseconds: 10_000), now: 0)
        _ = state.received(.deadline(milliseconds: 15_000), now: 5_000)
        #expect(tick(14_999) == [])
        #expect(tick(15_000) == [.forward(SIGTERM)])
        #expect(state.received(.terminate, now: 16_000) == [])
        #expect(tick(20_000) == [.kill])
        state.commandEnded(status: SIGKILL, wasSignalled: false, now: 20_001)
        #expect(tick(20_001) == [.report(status: SIGKILL, isLate: true)])
    }

    @Test func `a process's name does not confuse its entry`() throws {
        let line = "7 (a) T 9 (b) S 3 4 5 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 812 100 2"
        let entry = try #require(ProcessEntry(id: 7, line: Array(line.utf8)))
        #expect((entry.parent, entry.isStopped, entry.startTicks) == (3, false, 812))
    }
}
