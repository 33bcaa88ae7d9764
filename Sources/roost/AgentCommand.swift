import ArgumentParser
import Console
import ConsulConfiguration
import Foundation
import LocalAgent
import Logging
import RoostServer

struct AgentCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "agent",
        abstract: "Run the agent of a machine whose programs use Consul's API.",
        discussion: """
            Programs ask it on 127.0.0.1:8500 and 127.0.0.1:8600, as they ask a Consul agent. It
            keeps their services and checks, and passes everything else to a server.

            Settings come from flags, the environment (ROOST_DATA_DIR for --data-dir) and a JSON
            file (--config), as for roost server. The flags and files of consul agent work too.

            EXAMPLES
              roost agent --servers 10.0.0.1,10.0.0.2,10.0.0.3
              roost agent --name web1 --data-dir /var/lib/roost-agent --servers consul.example
              roost agent --config /etc/roost/agent.json
              roost agent -config-dir /etc/consul.d
            """
    )

    @Option(
        help: """
            HTTP addresses of servers, HOST or HOST:PORT, comma-separated. \
            [environment: ROOST_SERVERS]
            """
    )
    var servers: String?
    @Option(
        help: """
            DNS addresses of servers, HOST:PORT, comma-separated; default: port 8600 of all \
            servers. [environment: ROOST_DNS_SERVERS]
            """
    )
    var dnsServers: String?
    @Option(help: "Node name, unique in the cluster; default: the host name.") var name: String?
    @Option(help: "Directory for services and checks. [default: ./roost-agent]")
    var dataDir: String?
    @Option(help: "Address to listen on. [default: 127.0.0.1]") var bind: String?
    @Option(help: "Consul HTTP API port. [default: 8500]") var httpPort: String?
    @Option(parsing: .unconditional, help: "Consul DNS port; -1: off. [default: 8600]")
    var dnsPort: String?
    @Option(help: "This machine's address in the catalog; default: the one the servers see.")
    var advertise: String?
    @Option(help: "Datacenter name. [default: dc1]") var datacenter: String?
    @Option(help: "Node metadata, KEY:VALUE; may be repeated. [environment: ROOST_NODE_META]")
    var nodeMeta: [String] = []
    @Flag(help: "Let programs register checks that run commands.") var enableScriptChecks = false
    @Flag(help: "Let configuration files have checks that run commands.")
    var enableLocalScriptChecks = false
    @Flag(help: "Leave the catalog when stopped; sessions of this machine end then.")
    var leaveOnTerminate = false
    @Option(help: "How long it polls for a quick server's response, 150 at most; 0: never.")
    var pollMicroseconds: String?
    @Option(help: "trace, debug, info, notice, warning, error or critical. [default: info]")
    var logLevel: String?
    @Option(help: "text or json. [default: text]") var logFormat: String?
    @Option(help: "JSON configuration file. [environment: ROOST_CONFIG]") var config: String?
    @OptionGroup var tls: ClientSecurity
    /// All that is not above: the flags of `consul agent`, or mistakes.
    @Argument(parsing: .allUnrecognized, help: .hidden) var others: [String] = []

    func validate() throws { _ = try consulFlags() }

    /// - Throws: `ValidationError`.
    func consulFlags() throws -> ConsulFlags {
        if others.contains("-help") { throw CleanExit.helpRequest() }
        do throws(SourceError) {
            var flags = try ConsulFlags(others, others: Self.flags)
            flags.runsServer = false
            return flags
        } catch { throw ValidationError("\(error)") }
    }

    private static let flags = [
        "--servers", "--dns-servers", "--name", "--data-dir", "--bind", "--http-port", "--dns-port",
        "--advertise", "--datacenter", "--node-meta", "--enable-script-checks",
        "--enable-local-script-checks", "--leave-on-terminate", "--log-level", "--log-format",
        "--poll-microseconds", "--config",
    ]

    func run() async throws {
        await ServiceProcess.fitToLimits()
        do {
            let environment = ProcessInfo.processInfo.environment
            let input = try AgentInput(self, environment)
            let (configuration, settings, warnings) = try input.read()
            _ = ServerLog.bootstrap(settings)
            let logger = Logger(label: "roost")
            warnings.forEach { logger.warning("\($0)") }
            let agent = MachineAgent(configuration: configuration, logger: logger) {
                try input.read().configuration
            }
            try await agent.run()
        } catch let failure as CommandFailure {
            throw failure.reported()
        } catch let error as ConfigurationError {
            throw CommandFailure.configuration("\(error)").reported()
        } catch let error as AgentError where error.isConfiguration {
            throw CommandFailure.configuration("\(error)").reported()
        } catch {
            throw CommandFailure.server("\(error)").reported()
        }
    }
}
