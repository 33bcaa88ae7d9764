/// A run in which an operator follows procedures on a `Fleet`, and goes on whenever the probe
/// passes. The quorum must hold while each server is down, unless a volume is lost meanwhile. Only
/// one cluster may ever acknowledge writes.
package final class RolloutRun {
    private let plan: RolloutPlan
    private let fleet: Fleet
    package var tracer: ((String) -> Void)?
    /// The servers' roles and progress when the last step had ended.
    package private(set) var situation = ""

    package init(_ plan: RolloutPlan, seed: UInt64, mutant: RolloutMutant? = nil) {
        self.plan = plan
        fleet = Fleet(seed: seed, defects: Fleet.Defects(rollout: mutant))
        fleet.network.usual = fleet.dice.pick([FleetNetwork.Path(), .acrossZones])
    }

    /// - Returns: the first violation; nil if there was none.
    package func run() -> Violation? {
        fleet.tracer = tracer
        var person = RolloutOperator(plan, fleet: fleet)
        person.found()
        for step in plan.steps where fleet.violation == nil {
            fleet.trace("step \(step)")
            person.perform(step)
        }
        situation = fleet.servers.map(\.situation).sorted().joined(separator: "; ")
        fleet.requireRecovery()
        return fleet.violation
    }
}
