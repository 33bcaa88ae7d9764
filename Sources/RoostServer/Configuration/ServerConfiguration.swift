package import Bytes
package import ConsulConfiguration
import Foundation
package import Logging
import PeerProtocol
import RaftStore

/// All settings of a server, checked.
package struct ServerConfiguration: Sendable {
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
    package var names: DNSConfiguration
    /// Nil: no scheduled backups.
    var backup: BackupSchedule.Plan?
    package var logLevel: Logger.Level
    package var isLogJSON: Bool
    package var slowOperationMilliseconds: Int
    package var traceFile: String
    package var traceOneIn: Int
    /// Variables that begin with ROOST_ but name no setting.
    package var strayVariables: [String] = []
    /// Nil if nothing of Consul's own configuration was given.
    package var consul: ConsulSource?
    var sources = SettingSources()

    /// Reads the files, the environment and the flags.
    /// - Parameters:
    ///   - flags: values from the command line.
    ///   - file: path of a JSON object of settings by name.
    ///   - consul: Consul's own flags, which name its files. All other sources win over them.
    ///   - resolved: receives each setting's value and source.
    package static func load(
        flags: [Setting: String],
        file: String?,
        environment: [String: String],
        consul: ConsulFlags = ConsulFlags(),
        resolved: ResolvedSettings = ResolvedSettings()
    ) throws(ConfigurationError) -> ServerConfiguration {
        let sources = SettingSources(
            flags: flags,
            variables: variables(environment),
            file: file,
            consul: consul
        )
        let (reader, source) = try sources.read(resolved)
        do throws(ConfigurationError) {
            var settings = try ServerConfiguration(reading: reader)
            settings.sources = sources
            settings.strayVariables = strayVariables(environment)
            if let source { try settings.adopt(source, resolved) }
            return settings
        } catch { throw error.withSource(in: resolved) }
    }

    /// Applies what Consul requires of its configuration.
    private mutating func adopt(
        _ source: ConsulSource,
        _ resolved: ResolvedSettings
    ) throws(ConfigurationError) {
        consul = source
        guard resolved.entry(.dataDir)?.source != .standard else {
            throw .file(path: "data_dir", reason: "cannot be empty; set it or --data-dir")
        }
        let isAdvertised = resolved.entry(.advertise)?.value != .text("") || !cluster.isEmpty
        if Self.isEveryAddress(bind), !isAdvertised {
            advertise = try HostInterface.advertised(
                listeningOn: bind,
                among: HostInterface.all()
            )
        }
        let isAlone = resolved.entry(.bootstrapExpect)?.value == .number(1)
        if source.isServer == true, !isAlone, cluster.isEmpty, join == nil, search == nil {
            search = ClusterSearch(servers: [], expected: 0)
        }
    }

    private static func isEveryAddress(_ address: String) -> Bool {
        address == "0.0.0.0" || address == "::"
    }

    private init(reading settings: SettingReader) throws(ConfigurationError) {
        let name = settings.text(.name)
        isNameGiven = !name.isEmpty
        self.name = name.isEmpty ? ProcessInfo.processInfo.hostName : name
        let directory = settings.text(.dataDir)
        guard !directory.isEmpty else { throw .value(.dataDir, "", wanted: "a directory") }
        dataDirectory =
            DataPath.isSnapshot(directory) ? directory : DataPath.directory(of: directory)
        bind = settings.text(.bind)
        clientAddresses = ClientAddresses(reading: settings, bind: bind)
        zooKeeperPort = try settings.port(.zookeeperPort)
        httpPort = try settings.port(.httpPort)
        peerPort = try settings.number(.peerPort, in: 0...65_535)
        cluster = try ClusterMember.list(settings.text(.cluster))
        datacenter = settings.text(.datacenter)
        isLevelHeld = try settings.truth(.holdLevel)
        firstIndex = UInt64(try settings.number(.firstIndex, in: 1...Int(Founding.firstIndexMax)))
        enableScriptChecks = try settings.truth(.enableScriptChecks)
        enableLocalScriptChecks = try settings.truth(.enableLocalScriptChecks)
        let loops = try settings.number(.eventLoops, in: 0...64)
        let processors = ProcessInfo.processInfo.activeProcessorCount
        eventLoopCount = loops == 0 ? min(processors, ServerLimits.eventLoopsByDefaultMax) : loops
        pollMicroseconds = Int64(try settings.number(.pollMicroseconds, in: 0...10_000))
        tickMilliseconds = try settings.number(.tickMilliseconds, in: 10...600_000)
        let least = try settings.number(.minSessionTimeoutMilliseconds, in: 0...Int(Int32.max))
        let most = try settings.number(.maxSessionTimeoutMilliseconds, in: 0...Int(Int32.max))
        minSessionTimeoutMilliseconds = least == 0 ? 2 * tickMilliseconds : least
        maxSessionTimeoutMilliseconds = most == 0 ? 20 * tickMilliseconds : most
        fourLetterWords = settings.text(.fourLetterWords).split(separator: ",").map {
            $0.trimmingCharacters(in: .whitespaces)
        }
        snapshotLogBytesMin = try settings.number(.snapshotLogMegabytes, in: 1...1_048_576) << 20
        let resident = try settings.number(.residentMegabytes, in: 0...1_048_576)
        residentBytesMax = resident == 0 ? nil : resident << 20
        access = try AccessConfiguration(reading: settings)
        names = try DNSConfiguration(reading: settings, datacenter: datacenter, access)
        let backupDirectory = settings.text(.backupDirectory)
        let interval = try settings.number(.backupIntervalSeconds, in: 1...31_536_000)
        let kept = try settings.number(.backupKeep, in: 1...100_000)
        backup =
            backupDirectory.isEmpty
            ? nil : .init(directory: backupDirectory, intervalSeconds: interval, keptMax: kept)
        logLevel = try Self.logLevel(settings)
        let format = settings.text(.logFormat)
        guard ["text", "json"].contains(format) else {
            throw .value(.logFormat, format, wanted: Setting.logFormat.explanation)
        }
        isLogJSON = format == "json"
        security = try SecuritySettings(reading: settings)
        guard httpPort != nil || security.httpsPort != nil || access.http.socket != nil else {
            throw .value(.httpPort, "-1", wanted: "a port, unless \(Setting.httpsPort.flag) is set")
        }
        slowOperationMilliseconds = try settings.number(
            .slowOperationMilliseconds,
            in: 0...86_400_000
        )
        traceFile = settings.text(.traceFile)
        traceOneIn = try settings.number(.traceOneIn, in: 0...1_000_000_000)
        join = try Self.addresses(settings, .join, port: peerPort).first
        advertise = settings.text(.advertise)
        if advertise.isEmpty {
            advertise = Self.isEveryAddress(bind) ? ProcessInfo.processInfo.hostName : bind
        }
        try readSearch(settings)
        try checkMembership()
    }

    /// As Consul names levels, too: `WARN`, `err`.
    private static func logLevel(
        _ settings: SettingReader
    ) throws(ConfigurationError) -> Logger.Level {
        let text = settings.text(.logLevel)
        let name = text.lowercased()
        let names = ["warn": "warning", "err": "error"]
        guard let level = Logger.Level(rawValue: names[name] ?? name) else {
            throw .value(.logLevel, text, wanted: Setting.logLevel.explanation)
        }
        return level
    }

    /// HOST:PORT, or HOST for the given port; several are separated by commas.
    private static func addresses(
        _ settings: SettingReader,
        _ setting: Setting,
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
    private mutating func readSearch(_ settings: SettingReader) throws(ConfigurationError) {
        let voters = 0...ClusterMember.countMax
        let expected = try settings.number(.bootstrapExpect, in: voters)
        let servers = try Self.addresses(settings, .retryJoin, port: peerPort)
        let joined = try Self.addresses(settings, .join, port: peerPort)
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
        guard case .number(peerPort) = Setting.peerPort.standard else { return peerPort }
        return ownMember?.address.port ?? peerPort
    }

    /// What peers use to reach this node, unless `cluster` names it.
    var ownAddress: HostPort { HostPort(host: advertise, port: ownPeerPort) }

    private static func variables(_ environment: [String: String]) -> [Setting: String] {
        var values: [Setting: String] = [:]
        for setting in Setting.allCases {
            guard let text = environment[setting.variable], !isOfService(setting.variable, text)
            else { continue }
            values[setting] = text
        }
        return values
    }

    /// They may be another program's, or mistyped settings.
    private static func strayVariables(_ environment: [String: String]) -> [String] {
        let known = Set(Setting.allCases.map(\.variable) + Self.otherVariables)
        return environment.keys.sorted().filter { name in
            name.hasPrefix("ROOST_") && !known.contains(name)
                && !isOfService(name, environment[name] ?? "")
        }
    }

    /// Whether Kubernetes, or Docker with --link, sets the variable for a service whose name begins
    /// with roost: ROOST_SERVICE_HOST, ROOST_HTTP_PORT_8500_TCP_ADDR, ROOST_HTTP_PORT=tcp://...
    private static func isOfService(_ name: String, _ value: String) -> Bool {
        name.contains(/_SERVICE_(HOST|PORT)|_PORT_[0-9]+_(TCP|UDP|SCTP)/)
            || name.hasSuffix("_PORT") && value.contains("://")
    }

    /// Variables that other parts of the project read.
    private static let otherVariables = [
        "ROOST_ACL_AGENT_TOKEN", "ROOST_BIN", "ROOST_CACERT", "ROOST_CLIENT_CERT",
        "ROOST_CLIENT_KEY", "ROOST_CONFIG", "ROOST_DNS_SERVERS", "ROOST_FUZZ", "ROOST_HTTP_ADDR",
        "ROOST_NODE_META", "ROOST_OLD_BIN", "ROOST_REWRITE", "ROOST_SERVERS",
        "ROOST_TLS_SERVER_NAME",
    ]
}

/// The addresses on which the ports of clients listen.
package struct ClientAddresses: Hashable, Sendable {
    package var zooKeeper: String
    package var http: String
    package var https: String
    package var dns: String

    init(reading settings: SettingReader, bind: String) {
        func address(_ setting: Setting, or standard: String) -> String {
            let text = settings.text(setting)
            return text.isEmpty ? standard : text
        }
        zooKeeper = address(.clientBind, or: bind)
        http = address(.httpBind, or: zooKeeper)
        https = address(.httpsBind, or: zooKeeper)
        dns = address(.dnsBind, or: zooKeeper)
    }
}
