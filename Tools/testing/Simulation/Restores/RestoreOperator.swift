import Clocks
import LogCommands
import Replica
import StateMachine
import Watches

/// Restores one snapshot after the other, each at any node, by the servers' `RestoreSequence`.
final class RestoreOperator {
    private struct Attempt {
        var snapshot: NumberedSnapshot
        var sequence: RestoreSequence
        let place: Schedule.Place
    }

    private unowned let run: RestoreRun
    private var attempt: Attempt?

    private static let startMilliseconds: Int64 = 1_800_000_000_000

    init(in run: RestoreRun) { self.run = run }

    private var cluster: SimulationRun { run.cluster }
    private var now: MonotonicTime { MonotonicTime(millisecondsSinceBoot: cluster.now / 1_000) }

    /// An attempt ends with the process of its node.
    var isIdle: Bool {
        if attempt?.place.isCurrent == false { end(nil) }
        return attempt == nil
    }

    func planRestore() {
        run.after(cluster.dice.skewed(100_000...(12 * RestoreRun.second))) { [unowned self] in
            guard !run.isCalm else { return }
            planRestore()
            if isIdle { restore() }
        }
    }

    func restore() {
        let running = cluster.members.filter(\.isUp)
        guard !running.isEmpty else { return }
        do {
            var snapshot = try run.makeSnapshot()
            let host = cluster.dice.pick(running)
            let date = Self.startMilliseconds + cluster.now / 1_000
            try host.process?.front.read { try snapshot.source.decide(by: $0, now: date) }
            if let reason = snapshot.source.report.refusal {
                return run.ended(snapshot, .failed(.local(reason)))
            }
            var sequence = RestoreSequence(
                id: UInt64(snapshot.number),
                beginning: snapshot.source.beginning,
                header: CommandHeader()
            )
            let first = sequence.start(now: now)
            attempt = Attempt(snapshot: snapshot, sequence: sequence, place: host.place)
            attempt?.snapshot.acknowledgedBefore = run.acknowledged
            perform(first)
        } catch { run.fail("no snapshot can be made: \(error)") }
    }

    private func perform(_ action: RestoreSequence.Action?) {
        guard let place = attempt?.place, let action else { return }
        switch action {
        case .propose(let payload, let delay):
            // Slow steps give faults the time to fall between them.
            let pause = delay.milliseconds * 1_000 + cluster.dice.skewed(10...400_000)
            cluster.plan(at: cluster.now + pause, on: place) { [unowned self] in
                Proposer.propose(payload, at: place, in: cluster) { [unowned self] completion in
                    let now = now
                    perform(attempt?.sequence.completed(completion, now: now))
                }
            }
        case .readPiece: readPiece()
        case .end(let ending): end(ending)
        }
    }

    private func readPiece() {
        let now = now
        if !run.isCalm, cluster.dice.chance(10) {
            return perform(attempt?.sequence.giveUp(.local("no room"), now: now))
        }
        do {
            let piece = try attempt?.snapshot.source.nextPiece()
            perform(attempt?.sequence.read(piece, now: now))
        } catch { run.fail("a snapshot cannot be read: \(error)") }
    }

    private func end(_ ending: RestoreSequence.Ending?) {
        if let snapshot = attempt.take()?.snapshot { run.ended(snapshot, ending) }
    }
}

/// One proposal of a node itself. Its completion is lost with the process.
final class Proposer: LoopClient {
    private var finish: ((Completion) -> Void)?

    static func propose(
        _ payload: [UInt8],
        at place: Schedule.Place,
        in run: SimulationRun,
        then body: @escaping (Completion) -> Void
    ) {
        guard place.isCurrent, let process = place.host.process else { return }
        let (proposer, replica) = (Proposer(), process.front.replica)
        let slot = replica.attach(proposer)
        proposer.finish = { [unowned run, unowned replica] completion in
            run.plan(at: run.now + 10, on: place) {
                replica.detach(slot)
                body(completion)
            }
        }
        replica.propose(payload, from: slot, tag: 0)
        process.planLoop()
    }

    func completed(tag: UInt32, _ completion: Completion) { finish.take()?(completion) }
    func watchFired(_ event: ZnodeWatchEvent) {}
    func sessionEnded(_ reason: SessionEnd) {}
    func flush() {}
}
