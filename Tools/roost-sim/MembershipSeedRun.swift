import ArgumentParser
import Disk
import Simulation

/// Runs seeds of `MembershipRun` until one fails, or the number or time is reached.
struct MembershipSeedRun {
    let options: RoostSim

    func run() throws {
        let start = ContinuousClock.now
        let first = options.firstSeed
        let mutant = options.mutant.flatMap { MembershipMutant(rawValue: $0) }
        var seed = first
        var faults: [OperatorFault: Int] = [:]
        while options.isDue(seed, first: first, since: start) {
            let run = MembershipRun(seed: seed, mutant: mutant)
            if options.trace { run.tracer = { print($0) } }
            if let violation = run.run() {
                var command = "Tools/develop/simulate --members --seed \(seed)"
                if let mutant { command += " --mutant \(mutant.rawValue)" }
                try StandardStream.error.write(
                    "seed \(seed): \(violation)\nrepeat it with: \(command) --trace\n"
                )
                throw ExitCode(1)
            }
            faults.merge(run.faults, uniquingKeysWith: +)
            seed += 1
        }
        let counts = OperatorFault.allCases.map { (name: $0.rawValue, count: faults[$0] ?? 0) }
        if options.json {
            let fields = counts.map { "\"\($0.name.replacing(" ", with: "_"))\":\($0.count)" }
            print("{\"first\":\(first),\"seeds\":\(seed - first),\(fields.joined(separator: ","))}")
        } else {
            print("\(seed - first) seeds of membership from \(first) on, no violations")
            for (name, count) in counts { print("  \(name): \(count)") }
        }
    }
}
