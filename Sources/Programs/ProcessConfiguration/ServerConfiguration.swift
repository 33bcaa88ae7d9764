package import Bytes
import ConsulConfiguration
import Foundation
package import Logging
import Membership
import RaftStore
package import Settings
import ZnodeAccess
import ZooKeeperConfiguration

/// The settings of a server, checked against each other. An agent has those that both roles use.
package struct ServerConfiguration: Sendable {
    /// All of them. One that needs no check beyond its row is read here, where it is used.
    package let settings: ResolvedSettings
    /// A reload replaces the rules.
    let authentication = CurrentAuthenticationRules()
    package var node: NodeConfiguration
    let ensemble: EnsembleSettings
    package var name: String
    /// False if the name is the default, the host's.
    package var isNameGiven: Bool
    package var dataDirectory: String
    package var bind: String
    /// Where clients' ports listen.
    package var clientAddresses: ClientAddresses
    /// Nil if the port is off.
    package var zooKeeperPort: Int?
    package var httpPort: Int?
    package var peerPort: Int
    /// The initial voters; empty: a single node.
    package var cluster: [ClusterMember]
    /// A member of the cluster to join.
    package var join: HostPort?
    /// Nil unless the node must find the cluster, or its other initial voters.
    package var search: ClusterSearch?
    /// All of `--retry-join` and `--join`; a member looks for moved ones there too.
    var seeds: [HostPort] = []
    /// The host by which peers reach this node, unless `cluster` gives it.
    package var advertise: String
    package var datacenter: String
    /// The leader does not raise the cluster's level by itself.
    package var isLevelHeld: Bool
    /// Of a new cluster.
    package var firstIndex: UInt64
    var enableScriptChecks: Bool
    var enableLocalScriptChecks: Bool
    package var eventLoopCount: Int
    package var pollMicroseconds: Int64
    package var tickMilliseconds: Int
    package var minSessionTimeoutMilliseconds: Int
    package var maxSessionTimeoutMilliseconds: Int
    package var fourLetterWords: [String]
    /// Limit of resident mapped memory; nil: no limit.
    package var residentBytesMax: Int?
    package var snapshotLogBytesMin: Int
    package var security: SecuritySettings
    package var access: AccessConfiguration
    package var dns: DNSConfiguration
    /// Nil: no scheduled backups.
    var backup: BackupSchedule.Plan?
    let telemetry: TelemetrySettings
    package var logLevel: Logger.Level
    package var isLogJSON: Bool
    package var slowOperationMilliseconds: Int
    package var traceFile: String
    package var traceOneIn: Int
    /// Nil if nothing of Consul's own configuration was given.
    package var consul: ConsulSource?
    /// Nil without a zoo.cfg or an image.
    var zooCfg: ZooCfgSettings?
    let sources: SettingSources

    package var role: Role { settings.role }
    package var keyValueBytesMax: Int { settings.number(.kvMaxValueSize) }
    package var transactionBytesMax: Int { settings.number(.txnMaxReqLen) }

    /// Reads the files, the environment and the flags.
    package static func load(
        from sources: SettingSources
    ) throws(ConfigurationError) -> ServerConfiguration {
        let (settings, consul, zooCfg) = try sources.read()
        do throws(ConfigurationError) {
            var configuration = try ServerConfiguration(reading: settings, from: sources)
            if let consul { try configuration.adopt(consul) }
            configuration.zooCfg = zooCfg
            return configuration
        } catch { throw error.withSource(in: settings) }
    }

    /// Applies what Consul requires of its configuration.
    private mutating func adopt(_ source: ConsulSource) throws(ConfigurationError) {
        consul = source
        guard settings.isGiven(.dataDir) else {
            throw .file(path: "data_dir", reason: "cannot be empty; set it or --data-dir")
        }
        let isAdvertised = !settings.text(.advertise).isEmpty || !cluster.isEmpty
        if Self.isEveryAddress(bind), !isAdvertised {
            advertise = try HostInterface.advertised(
                listeningOn: bind,
                among: HostInterface.all()
            )
        }
        let isAlone = settings.number(.bootstrapExpect) == 1
        if role == .server, source.statedRole == .server, !isAlone, cluster.isEmpty, join == nil,
            search == nil
        {
            search = ClusterSearch(servers: [], expected: 0)
        }
    }

    static func isEveryAddress(_ address: String) -> Bool {
        address == "0.0.0.0" || address == "::"
    }

    private init(
        reading settings: ResolvedSettings,
        from sources: SettingSources
    ) throws(ConfigurationError) {
        self.settings = settings
        self.sources = sources
        node = try NodeConfiguration(reading: settings)
        ensemble = try EnsembleSettings(reading: settings)
        let name = settings.text(.name)
        isNameGiven = !name.isEmpty
        self.name = name.isEmpty ? ProcessInfo.processInfo.hostName : name
        let directory = settings.text(.dataDir)
        guard !directory.isEmpty else { throw .value(.dataDir, "", wanted: "a directory") }
        dataDirectory =
            DataPath.isSnapshot(directory) ? directory : DataPath.directory(of: directory)
        bind = settings.text(.bind)
        clientAddresses = ClientAddresses(reading: settings, bind: bind)
        zooKeeperPort = settings.port(.zookeeperPort)
        httpPort = settings.port(.httpPort)
        peerPort = settings.number(.peerPort)
        cluster = try ClusterMember.list(settings.text(.cluster))
        datacenter = settings.text(.datacenter)
        isLevelHeld = settings.bool(.holdLevel)
        firstIndex = UInt64(settings.number(.firstIndex))
        enableScriptChecks = settings.bool(.enableScriptChecks)
        enableLocalScriptChecks = settings.bool(.enableLocalScriptChecks)
        let loops = settings.number(.eventLoops)
        let processors = ProcessInfo.processInfo.activeProcessorCount
        eventLoopCount = loops == 0 ? min(processors, ServerLimits.eventLoopsByDefaultMax) : loops
        pollMicroseconds = Int64(settings.number(.pollMicroseconds))
        tickMilliseconds = settings.number(.tickMilliseconds)
        let least = settings.number(.minSessionTimeoutMilliseconds)
        let most = settings.number(.maxSessionTimeoutMilliseconds)
        minSessionTimeoutMilliseconds = least == 0 ? 2 * tickMilliseconds : least
        maxSessionTimeoutMilliseconds = most == 0 ? 20 * tickMilliseconds : most
        fourLetterWords = settings.list(.fourLetterWords)
        snapshotLogBytesMin = settings.number(.snapshotLogMegabytes) << 20
        let resident = settings.number(.residentMegabytes)
        residentBytesMax = resident == 0 ? nil : resident << 20
        access = try AccessConfiguration(reading: settings)
        dns = try DNSConfiguration(reading: settings, datacenter: datacenter, access)
        let backupDirectory = settings.text(.backupDirectory)
        let interval = settings.number(.backupIntervalSeconds)
        let kept = settings.number(.backupKeep)
        backup =
            backupDirectory.isEmpty
            ? nil : .init(directory: backupDirectory, intervalSeconds: interval, keptMax: kept)
        logLevel = try Self.logLevel(in: settings)
        isLogJSON = settings.text(.logFormat) == "json"
        _ = try LogCopies.facility(in: settings)
        telemetry = try TelemetrySettings(settings)
        security = try SecuritySettings(reading: settings)
        let servesHTTP = httpPort != nil || security.httpsPort != nil || access.http.socket != nil
        guard servesHTTP || settings.role == .agent || settings.isGiven(.zookeeperDataDir) else {
            throw .value(.httpPort, "-1", wanted: "a port, unless \(Setting.httpsPort.flag) is set")
        }
        slowOperationMilliseconds = settings.number(.slowOperationMilliseconds)
        traceFile = settings.text(.traceFile)
        traceOneIn = settings.number(.traceOneIn)
        join = try Self.addresses(of: .join, in: settings, port: peerPort).first
        advertise = settings.text(.advertise)
        if advertise.isEmpty {
            advertise = Self.isEveryAddress(bind) ? ProcessInfo.processInfo.hostName : bind
        }
        guard settings.role == .server else { return }
        authentication.rules = try AuthenticationSettings.rules(in: settings, data: dataDirectory)
        _ = try AdminPorts.path(in: settings)
        try readSearch()
        try checkMembership()
    }

    /// As Consul names levels, too: `WARN`, `err`.
    static func logLevel(
        in settings: ResolvedSettings
    ) throws(ConfigurationError) -> Logger.Level {
        let text = settings.text(.logLevel)
        let name = text.lowercased()
        let names = ["warn": "warning", "err": "error"]
        guard let level = Logger.Level(rawValue: names[name] ?? name) else {
            throw .value(.logLevel, text, wanted: Setting.logLevel.help)
        }
        return level
    }

    /// HOST:PORT, or HOST for the given port; several are separated by commas.
    private static func addresses(
        of setting: Setting,
        in settings: ResolvedSettings,
        port: Int
    ) throws(ConfigurationError) -> [HostPort] {
        let text = settings.text(setting)
        var addresses: [HostPort] = []
        for part in text.split(separator: ",") {
            let part = part.trimmingCharacters(in: .whitespaces)
            let isHost = !part.isEmpty && !part.contains(":") && port != 0
            guard let address = isHost ? HostPort(host: part, port: port) : HostPort(part) else {
                throw .value(setting, text, wanted: "HOST:PORT, the peer port of a member")
            }
            addresses.append(address)
        }
        return addresses
    }

    /// `--cluster` names all initial voters, and `--join` alone a cluster that exists: then nothing
    /// has to be found.
    private mutating func readSearch() throws(ConfigurationError) {
        let expected = settings.number(.bootstrapExpect)
        let servers = try Self.addresses(of: .retryJoin, in: settings, port: peerPort)
        let joined = try Self.addresses(of: .join, in: settings, port: peerPort)
        seeds = servers + joined
        // It joins a cluster that it finds there, and founds its own otherwise.
        if cluster.isEmpty, expected == 1, joined.isEmpty, !servers.isEmpty, peerPort != 0 {
            search = ClusterSearch(servers: servers, expected: expected)
        }
        let isSeveral = !servers.isEmpty || joined.count > 1
        guard cluster.isEmpty, expected > 1 || expected == 0 && isSeveral else { return }
        search = ClusterSearch(servers: servers + joined, expected: expected)
        join = nil
    }

    private func checkMembership() throws(ConfigurationError) {
        guard join == nil && search == nil || peerPort != 0 else {
            let flag = join == nil ? "--retry-join or --bootstrap-expect" : "--join"
            throw .value(.peerPort, "0", wanted: "a fixed port, because \(flag) is set")
        }
        guard !cluster.isEmpty else { return }
        let shown = cluster.map(\.name).joined(separator: ",")
        if join != nil {
            throw .value(
                .cluster,
                shown,
                wanted: "--cluster (initial voters) or --join (later nodes), not both"
            )
        }
        guard cluster.count <= ClusterMember.countMax else {
            throw .value(
                .cluster,
                "\(cluster.count) members",
                wanted: "at most \(ClusterMember.countMax) initial voters"
            )
        }
        guard Set(cluster.map(\.name)).count == cluster.count,
            Set(cluster.map(\.address)).count == cluster.count
        else { throw .value(.cluster, shown, wanted: "unique names and addresses") }
        guard ownMember != nil else {
            throw .value(.cluster, shown, wanted: "a list with this node's name, \(name)")
        }
    }

    /// This node's entry in `cluster`.
    package var ownMember: ClusterMember? { cluster.first { $0.name == name } }

    /// False for a single-node cluster.
    var isOneOfSeveral: Bool { cluster.count > 1 || join != nil || (search?.expected ?? 1) != 1 }

    /// The peer port: the one in `cluster`, unless `peerPort` was set.
    package var ownPeerPort: Int {
        guard case .number(peerPort) = Setting.peerPort.defaultValue else { return peerPort }
        return ownMember?.address.port ?? peerPort
    }

    /// What peers use to reach this node, unless `cluster` names it.
    var ownAddress: HostPort { HostPort(host: advertise, port: ownPeerPort) }
}
