import Simulation
import Testing

@Suite struct MembershipRunTests {
    @Test func `clusters are whole again after each of the operator's faults`() {
        var met: Set<OperatorFault> = []
        for seed: UInt64 in 1...40 {
            let run = MembershipRun(seed: seed)
            #expect(run.run() == nil, "Tools/develop/simulate --members --seed \(seed) --trace")
            met.formUnion(run.faults.keys)
        }
        #expect(met == Set(OperatorFault.allCases))
    }

    @Test(arguments: MembershipMutant.allCases)
    func `a bug of membership is found`(_ mutant: MembershipMutant) throws {
        let seeds = 1...MembershipMutant.seedsMax
        let seed = try #require(
            seeds.first { MembershipRun(seed: $0, mutant: mutant).run() != nil }
        )
        #expect(MembershipRun(seed: seed).run() == nil)
    }
}
