import Testing

@testable import ArgumentParser
@testable import RoostCommand
@testable import roost_bench
@testable import roost_churn
@testable import roost_fill
@testable import roost_log
@testable import roost_sim

/// ArgumentParser's checks of a command's declaration, which Tools/develop/swiftc takes out of the
/// start of debug programs.
@Suite struct ArgumentTests {
    private func validate(_ command: any ParsableCommand.Type) throws {
        try command._validate(parent: nil)
        for subcommand in command.configuration.subcommands { try validate(subcommand) }
    }

    @Test func `every command declares its arguments correctly`() throws {
        let programs: [any ParsableCommand.Type] = [
            Roost.self, RoostBench.self, RoostChurn.self, RoostFill.self, RoostLog.self,
            RoostSim.self,
        ]
        for program in programs { try validate(program) }
    }

    @Test func `a name that a subcommand declares twice is found`() {
        struct Twice: ParsableCommand {
            @Flag(name: .short) var force = false
            @Flag(name: .short) var follow = false
        }
        struct Root: ParsableCommand {
            static let configuration = CommandConfiguration(subcommands: [Twice.self])
        }
        #expect(throws: ParsableArgumentsValidationError.self) { try validate(Root.self) }
    }
}
