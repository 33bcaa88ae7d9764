import Bytes
import Commands
import ConsulConfiguration
import ConsulProtocol
import Foundation
import LocalAgent
import RoostServer
import TransportSecurity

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
    func read() throws -> (
        configuration: AgentConfiguration, settings: ServerConfiguration, warnings: [String]
    ) {
        let resolved = ResolvedSettings()
        let settings = try ServerConfiguration.load(
            flags: flags,
            file: file,
            environment: environment,
            consul: consul,
            resolved: resolved
        )
        let tls = try serverSecurity(settings)
        let port = tls == nil ? ServerAddresses.plainPort : ServerAddresses.securePort
        let isUnnamed = resolved.entry(.dataDir)?.source == .standard
        var configuration = AgentConfiguration(
            name: settings.name,
            dataDirectory: isUnnamed ? "./roost-agent" : settings.dataDirectory,
            servers: try addresses(settings, port: port)
        )
        configuration.security = tls
        addPorts(settings, to: &configuration)
        configuration.nameServers = try Self.list(dnsServers, port: ServerAddresses.namePort)
        configuration.pollMicroseconds = settings.pollMicroseconds
        configuration.datacenter = settings.datacenter
        configuration.advertise = Self.advertised(resolved)
        let files = settings.consul?.agent
        configuration.nodeID = try Self.nodeID(files?.nodeID ?? "")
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
        let warnings = settings.commonWarnings + Self.warnings(settings, resolved)
        return (configuration, settings, warnings)
    }

    private func addPorts(
        _ settings: ServerConfiguration,
        to configuration: inout AgentConfiguration
    ) {
        configuration.bind = settings.clientAddresses.http
        configuration.httpPort = settings.httpPort
        configuration.dnsBind = settings.clientAddresses.dns
        configuration.dnsPort = settings.names.port
        configuration.names = settings.names.settings
        configuration.socket = settings.access.http.socket
        configuration.responseHeaders = settings.access.http.responseHeaders
        configuration.writers = settings.access.http.writers
        let isDenying = settings.access.isEnabled && !settings.access.allowsByDefault
        configuration.defaultPolicy = isDenying ? .deny : .allow
    }

    /// "": the address that servers see. `--bind` is where clients connect, but Consul's
    /// `bind_addr` is where the cluster does.
    private static func advertised(_ resolved: ResolvedSettings) -> String {
        let given = resolved.entry(.advertise)?.value.description ?? ""
        guard given.isEmpty, let bind = resolved.entry(.bind),
            case .consul(key: "bind_addr", _) = bind.source,
            !["0.0.0.0", "::"].contains(bind.value.description)
        else { return given }
        return bind.value.description
    }

    private static func nodeID(_ text: String) throws(CommandFailure) -> UUIDValue? {
        guard !text.isEmpty else { return nil }
        guard let id = UUIDValue(Array(text.utf8)) else {
            throw .configuration("node_id: \"\(text)\" is no UUID")
        }
        return id
    }

    /// The settings that an agent uses.
    private static let own: Set<Setting> = [
        .name, .dataDir, .datacenter, .advertise, .join, .retryJoin, .bind, .clientBind, .httpBind,
        .dnsBind, .httpPort, .dnsPort, .httpSocket, .httpSocketUser, .httpSocketGroup,
        .httpSocketMode, .httpResponseHeaders, .allowWriteHttpFrom, .tlsCert, .tlsKey, .tlsCa,
        .aclEnabled, .aclDefaultPolicy, .aclDefaultToken, .enableScriptChecks,
        .enableLocalScriptChecks, .pollMicroseconds, .logLevel, .logFormat, .dnsRecursors,
        .dnsRecursorStrategy, .dnsRecursorTimeoutMilliseconds,
    ]

    /// Names what was given and has an effect only on a server.
    private static func warnings(
        _ settings: ServerConfiguration,
        _ resolved: ResolvedSettings
    ) -> [String] {
        var names = settings.consul?.isServer == true ? ["server"] : []
        for setting in Setting.allCases where !own.contains(setting) {
            switch resolved.entry(setting)?.source ?? .standard {
            // Consul's defaults have the setting's own name.
            case .standard, .consul(key: setting.rawValue, _): continue
            case .consul(let key, _): if !names.contains(key) { names.append(key) }
            case .environment: names.append(setting.variable)
            case .flag, .file: names.append(setting.rawValue)
            }
        }
        guard !names.isEmpty else { return [] }
        return ["ignored by an agent; set it for roost server: \(names.joined(separator: ", "))"]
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
        var found = try ServerSecurity(
            authority: security.authority ?? ownAuthority,
            certificate: security.certificate ?? files?.certificate,
            key: security.key ?? files?.key,
            serverName: security.serverName,
            verifies: security.verifies
        )
        found.roleName = settings.consul?.agent.serverName
        return found
    }
}
