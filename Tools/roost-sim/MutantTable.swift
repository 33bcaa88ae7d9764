import ArgumentParser
import Platform
import Simulation

/// Runs every mutant until it is found. A mutant that survives shows a check that does not work.
struct MutantTable {
    let campaign: SeedSweep

    func run() throws {
        try say("mutant                 bound  found in seed  as")
        var missed = 0
        for mutant in Mutant.allCases {
            var found = try seek(mutant)
            if let seed = found?.seed, let violation = try violationWithout(mutant, seed) {
                found?.violation = "NOT CAUSED BY THE BUG: \(violation)"
                missed += 1
            }
            if found == nil { missed += 1 }
            let seed = found.map { "\($0.seed)" } ?? "-"
            try say(
                pad(mutant.name, 23) + pad("\(mutant.seedsMax)", 7) + pad(seed, 15)
                    + (found?.violation ?? "NOT FOUND").prefix(160)
            )
        }
        if missed > 0 { throw ExitCode(1) }
    }

    private func seek(_ mutant: Mutant) throws -> TrialResult? {
        var campaign = self.campaign
        campaign.mutant = mutant
        // If a run traps, the line ends with its seed.
        let nodes = campaign.nodes.map { " --nodes \($0)" } ?? ""
        note("repeat: Tools/develop/simulate\(nodes) --mutant \(mutant.name) --seed N; N =")
        defer { note("\n") }
        for seed in 1...mutant.seedsMax {
            note(" \(seed)")
            let result = try campaign.run(seed: seed)
            if result.violation != nil { return result }
        }
        return nil
    }

    /// The violation in the same run without the bug. There must be none, or finding the mutant
    /// proves nothing.
    private func violationWithout(_ mutant: Mutant, _ seed: UInt64) throws -> String? {
        var campaign = self.campaign
        campaign.mutant = mutant
        campaign.isMutantIdle = true
        return try campaign.run(seed: seed).violation
    }

    /// Unbuffered, since the next line may take minutes.
    private func say(_ line: String) throws { try StandardStream.output.write("\(line)\n") }

    private func note(_ text: String) { try? StandardStream.error.write(text) }

    private func pad(_ text: String, _ width: Int) -> String {
        text + String(repeating: " ", count: max(1, width - text.count))
    }
}
