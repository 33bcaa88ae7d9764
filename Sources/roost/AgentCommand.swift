import ArgumentParser
import Bytes
import Commands
import ConsulConfiguration
import Foundation
import LocalAgent
import Logging
import RoostServer
import TransportSecurity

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
        do {
            let environment = ProcessInfo.processInfo.environment
            let input = try AgentInput(self, environment)
            let (configuration, settings) = try input.read()
            _ = ServerLog.bootstrap(settings)
            let logger = Logger(label: "roost")
            settings.warnings.forEach { logger.warning("\($0)") }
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

/// Where the agent's settings come from; it can be read again while the agent runs.
struct AgentInput: Sendable {
    private var flags: [Setting: String]
    private var file: String?
    private var environment: [String: String]
    private var consul: ConsulFlags
    private var security: ClientSecurity.Settings
    private var servers: String
    private var dnsServers: String
    private var metadata: [String]
    private var leaveOnTerminate: Bool

    init(
        _ command: AgentCommand,
        _ environment: [String: String]
    ) throws {
        let given: [Setting: String?] = [
            .name: command.name, .dataDir: command.dataDir, .bind: command.bind,
            .httpPort: command.httpPort, .dnsPort: command.dnsPort,
            .advertise: command.advertise, .datacenter: command.datacenter,
            .logLevel: command.logLevel, .logFormat: command.logFormat,
            .pollMicroseconds: command.pollMicroseconds,
            .enableScriptChecks: command.enableScriptChecks ? "true" : nil,
            .enableLocalScriptChecks: command.enableLocalScriptChecks ? "true" : nil,
        ]
        flags = given.compactMapValues { $0 }
        file = command.config ?? environment["ROOST_CONFIG"]
        self.environment = environment
        consul = try command.consulFlags()
        security = try command.tls.resolved(environment)
        servers = command.servers ?? environment["ROOST_SERVERS"] ?? ""
        dnsServers = command.dnsServers ?? environment["ROOST_DNS_SERVERS"] ?? ""
        let pairs = environment["ROOST_NODE_META"]?.split(separator: ",").map(String.init) ?? []
        metadata = command.nodeMeta.isEmpty ? pairs : command.nodeMeta
        leaveOnTerminate = command.leaveOnTerminate
    }

    /// Reads the settings that agent and server have in common as a server does.
    func read() throws -> (configuration: AgentConfiguration, settings: ServerConfiguration) {
        let resolved = ResolvedSettings()
        let settings = try ServerConfiguration.load(
            flags: flags,
            file: file,
            environment: environment,
            consul: consul,
            resolved: resolved
        )
        guard let httpPort = settings.httpPort else {
            throw CommandFailure.configuration("the agent needs an HTTP port")
        }
        let tls = try serverSecurity(settings)
        let port = tls == nil ? ServerAddresses.plainPort : ServerAddresses.securePort
        let isUnnamed = resolved.entry(.dataDir)?.source == .standard
        var configuration = AgentConfiguration(
            name: settings.name,
            dataDirectory: isUnnamed ? "./roost-agent" : settings.dataDirectory,
            servers: try addresses(settings, port: port)
        )
        configuration.security = tls
        configuration.bind = settings.clientAddresses.http
        configuration.httpPort = httpPort
        configuration.dnsPort = settings.names.port
        configuration.nameServers = try Self.list(dnsServers, port: ServerAddresses.namePort)
        configuration.pollMicroseconds = settings.pollMicroseconds
        configuration.datacenter = settings.datacenter
        // A server without one takes the address that it listens on, which is no help here.
        configuration.advertise = resolved.entry(.advertise)?.value.description ?? ""
        let files = settings.consul?.agent
        configuration.metadata = try metadata.map(Self.pair)
        if configuration.metadata.isEmpty {
            configuration.metadata = (files?.metadata ?? [:]).sorted { $0.key < $1.key }
                .map { Metadatum(key: ByteString($0.key), value: ByteString($0.value)) }
        }
        configuration.tokens.standard = ByteString(settings.access.defaultToken)
        configuration.tokens.agent = ByteString(
            environment["ROOST_ACL_AGENT_TOKEN"] ?? files?.token ?? ""
        )
        configuration.checksTokens = settings.access.isEnabled
        func isTrue(_ setting: Setting) -> Bool {
            resolved.entry(setting)?.value == .text("true")
        }
        configuration.enableScriptChecks = isTrue(.enableScriptChecks)
        configuration.enableLocalScriptChecks = isTrue(.enableLocalScriptChecks)
        configuration.leavesOnStop = leaveOnTerminate || files?.leavesOnTerminate == true
        add(settings.consul?.definitions ?? ConsulDefinitions(), to: &configuration)
        if let objection = configuration.objection {
            throw CommandFailure.configuration(objection)
        }
        return (configuration, settings)
    }

    private func add(
        _ definitions: ConsulDefinitions,
        to configuration: inout AgentConfiguration
    ) {
        func token(_ own: String) -> ByteString {
            ByteString(own.isEmpty ? definitions.registrationToken : own)
        }
        configuration.services = definitions.services.map { .init($0.body, token: token($0.token)) }
        configuration.checks = definitions.checks.map { .init($0.body, token: token($0.token)) }
    }

    /// The servers' addresses; without any, those of `retry_join`, or the member that `join` names.
    private func addresses(
        _ settings: ServerConfiguration,
        port: Int
    ) throws(CommandFailure) -> [HostPort] {
        let named = try Self.list(servers, port: port)
        if !named.isEmpty { return named }
        let joined = settings.consul?.agent.servers ?? []
        if !joined.isEmpty { return try Self.list(joined.joined(separator: ","), port: port) }
        guard let join = settings.join else {
            throw .configuration("--servers is not set; expected HOST:PORT of one server or more")
        }
        return try Self.list(join.text, port: port)
    }

    private static func list(_ text: String, port: Int) throws(CommandFailure) -> [HostPort] {
        var found: [HostPort] = []
        for part in text.split(separator: ",") {
            let word = part.trimmingCharacters(in: .whitespaces)
            guard let address = ServerAddresses.parse(word, port: port) else {
                throw .configuration("\"\(word)\" is no address of a server; expected HOST:PORT")
            }
            found.append(address)
        }
        return found
    }

    private static func pair(_ text: String) throws(CommandFailure) -> Metadatum {
        guard let mark = text.firstIndex(where: { $0 == ":" || $0 == "=" }), mark > text.startIndex
        else { throw .configuration("\"\(text)\" is no node metadata; expected KEY:VALUE") }
        return Metadatum(
            key: ByteString(String(text[..<mark])),
            value: ByteString(String(text[text.index(after: mark)...]))
        )
    }

    /// TLS as the client commands set it, or with the certificate of the settings.
    private func serverSecurity(
        _ settings: ServerConfiguration
    ) throws(AgentError) -> ServerSecurity? {
        let files = settings.security.files
        let given = settings.consul?.agent.authority ?? ""
        let ownAuthority = given.isEmpty ? files?.authority : given
        let isMeant =
            files != nil || ownAuthority != nil || security.authority != nil
            || security.certificate != nil
            || security.prefersTLS || servers.contains("https://")
        guard isMeant else { return nil }
        return try ServerSecurity(
            authority: security.authority ?? ownAuthority,
            certificate: security.certificate ?? files?.certificate,
            key: security.key ?? files?.key,
            serverName: security.serverName,
            verifies: security.verifies
        )
    }
}
