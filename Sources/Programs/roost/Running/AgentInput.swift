import AgentState
import Bytes
import ConsulConfiguration
import Foundation
import HTTP
import LocalAgent
import LogCommands
import RoostServer
import Settings
import TransportSecurity

extension AgentConfiguration {
    static let missingServers =
        "no server is named, other than this agent itself; set --servers or retry_join"

    /// The result may have no servers, with which the agent cannot start.
    /// - Throws: `CommandFailure` or `AgentError`.
    init(_ common: ServerConfiguration, security: ClientSecurity.Settings) throws {
        guard common.role == .agent else {
            throw CommandFailure.configuration("server = true: restart the agent to make a server")
        }
        let settings = common.settings
        let tls = try ServerSecurity.make(for: common, options: security)
        let named = [Setting.servers, .retryJoin, .join].first { !settings.text($0).isEmpty }
        let peerPort = Int(settings.number(.peerPort))
        let usualPort = tls == nil ? ServerAddresses.plainPort : ServerAddresses.securePort
        self.init(
            name: common.name,
            dataDirectory: settings.isGiven(.dataDir) ? common.dataDirectory : "./roost-agent",
            servers: try Self.addresses(
                named.map(settings.text) ?? "",
                port: named == .servers ? usualPort : peerPort
            )
        )
        serverPeerPort = peerPort
        if let named, case .consul = settings.entry(named).source { hasGossipAddresses = true }
        self.security = tls
        peerSecurity = try PeerPortDialler.make(for: common, tls: tls)
        storesKeys = !settings.bool(.disableKeyringFile)
        checkTLS = common.security.ofChecks
        environment = ProcessInfo.processInfo.environment
        addPorts(of: common)
        dnsServers = try Self.addresses(settings.text(.dnsServers), port: ServerAddresses.dnsPort)
        pollMicroseconds = common.pollMicroseconds
        if settings.bool(.coordinatesEnabled) {
            coordinateMilliseconds = Int64(settings.number(.coordinateIntervalMilliseconds))
        }
        datacenter = common.datacenter
        // Consul's files mean dc1 if they name none.
        requiresDatacenter = settings.isGiven(.datacenter) || common.consul != nil
        advertise = Self.advertised(by: settings)
        nodeID = common.node.id
        metadata = common.node.metadata
        tokens.fallback = ByteString(common.access.defaultToken)
        tokens.agent = ByteString(settings.text(.aclAgentToken))
        tokens.dns = ByteString(settings.text(.aclDnsToken))
        limits.state.outputMilliseconds = Int64(settings.number(.checkUpdateMilliseconds))
        persistsTokens = settings.bool(.aclEnableTokenPersistence)
        tokens.recovery = ByteString(settings.text(.aclAgentRecoveryToken))
        checksTokens = common.access.isEnabled
        downPolicy = DownPolicy(rawValue: settings.text(.aclDownPolicy)) ?? .deny
        enableScriptChecks = settings.bool(.enableScriptChecks)
        enableLocalScriptChecks = settings.bool(.enableLocalScriptChecks)
        leavesOnStop = settings.bool(.leaveOnTerminate)
        if settings.isGiven(.skipLeaveOnInterrupt) {
            leavesOnInterrupt = !settings.bool(.skipLeaveOnInterrupt)
        }
        add(common.consul?.definitions ?? ConsulDefinitions())
        guard let own = servers.first(where: isOwnAddress) else { return }
        guard settings.text(.servers).isEmpty else {
            let reason = "server \(own.text) is this agent itself; set another --http-port"
            throw CommandFailure.configuration(reason)
        }
        // In Consul any member may be joined, so one list often serves all machines.
        servers = servers.filter { !isOwnAddress($0) }
    }

    /// For a start or a reload.
    static func complete(
        _ common: ServerConfiguration,
        security: ClientSecurity.Settings
    ) throws -> AgentConfiguration {
        let configuration = try AgentConfiguration(common, security: security)
        guard configuration.servers.isEmpty else { return configuration }
        throw CommandFailure.configuration(missingServers)
    }

    private mutating func addPorts(of common: ServerConfiguration) {
        bind = common.clientAddresses.http
        httpPort = common.httpPort
        dnsBind = common.clientAddresses.dns
        dnsPort = common.dns.port
        dns = common.dns.settings
        socket = common.access.http.socket
        responseHeaders = common.access.http.responseHeaders
        site = common.site
        writers = common.access.http.writers
        let isDenying = common.access.isEnabled && !common.access.allowsByDefault
        defaultPolicy = isDenying ? .deny : .allow
    }

    /// "": the address that servers see. `--bind` is where clients connect, but Consul's
    /// `bind_addr` is where the cluster does.
    private static func advertised(by settings: ResolvedSettings) -> String {
        let (given, bind) = (settings.text(.advertise), settings.text(.bind))
        guard given.isEmpty, case .consul = settings.entry(.bind).source,
            !["0.0.0.0", "::"].contains(bind)
        else { return given }
        return bind
    }

    private mutating func add(_ definitions: ConsulDefinitions) {
        tokens[.registration] = ByteString(definitions.registrationToken)
        services = definitions.services.map { .init($0.body, token: ByteString($0.token)) }
        watches = definitions.watches
        checks = definitions.checks.map { .init($0.body, token: ByteString($0.token)) }
    }

    private static func addresses(_ text: String, port: Int) throws(CommandFailure) -> [HostPort] {
        var found: [HostPort] = []
        for part in text.split(separator: ",") {
            let word = part.trimmingCharacters(in: .whitespaces)
            guard let address = ServerAddresses.parse(word, port: port) else {
                throw .configuration("\"\(word)\" is not a server's address; expected HOST:PORT")
            }
            found.append(address)
        }
        return found
    }
}
