import Simulation
import Testing

@Suite struct RolloutRunTests {
    @Test(arguments: RolloutPlan.beginnings)
    func `no two steps cost the quorum or make two clusters`(_ beginning: RolloutPlan) {
        var search = RolloutSearch(seed: 1)
        let failure = search.run(from: beginning, stepsMax: 2)
        let plan = failure?.plan ?? beginning
        #expect(failure?.violation == nil, "Tools/develop/simulate --rollouts --plan \(plan)")
        #expect(search.runCount > RolloutPlan.Step.allCases.count)
    }
}
