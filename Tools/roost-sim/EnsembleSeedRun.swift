import ArgumentParser
import Simulation

/// Runs seeds of `EnsembleRun` until one fails, or the number or time is reached.
struct EnsembleSeedRun {
    let options: RoostSim

    func run() throws {
        let start = ContinuousClock.now
        let first = options.firstSeed
        let mutant = options.mutant.flatMap { EnsembleMutant(rawValue: $0) }
        var seed = first
        var events: [EnsembleEvent: Int] = [:]
        while options.isDue(seed, first: first, since: start) {
            try options.announce(seed, mode: "--ensemble")
            let run = EnsembleRun(seed: seed, mutant: mutant)
            if options.trace { run.tracer = { print($0) } }
            if let violation = run.run() {
                throw try options.failure(of: seed, violation: violation, mode: "--ensemble")
            }
            events.merge(run.events, uniquingKeysWith: +)
            seed += 1
        }
        let counts = EnsembleEvent.allCases.map { (name: $0.rawValue, count: events[$0] ?? 0) }
        options.summarize(seeds: first..<seed, of: "reconfigs and autopilot", faults: counts)
    }
}
