import Bytes
import ConsulProtocol
import GoFormats
import LogCommands
import Membership
import MembershipDriver
import Settings
import StateMachine
import ZooKeeperServer

extension EnsembleSettings {
    init(reading settings: ResolvedSettings) throws(ConfigurationError) {
        self.init()
        let id = settings.number(.serverId)
        serverID = id < 0 ? nil : Int64(id)
        isObserver = settings.bool(.observer)
        isReconfigEnabled = settings.bool(.reconfigEnabled)
        let lines = settings.text(.ensemble)
        do { servers = try EnsembleServer.list(parsing: lines) } catch {
            throw .value(.ensemble, lines, wanted: "ZooKeeper's server lines (\(error))")
        }
        guard servers.isEmpty || servers.contains(where: { $0.id == Int64(id) }) else {
            throw .value(.serverId, "\(id)", wanted: "an ID of \(Setting.ensemble.flag)")
        }
        let address = settings.text(.zookeeperAdvertise)
        guard !address.isEmpty else { return }
        guard let client = HostPort(address), EnsembleServer.isHost(client.host) else {
            throw .value(.zookeeperAdvertise, address, wanted: "HOST:PORT")
        }
        advertised = EnsembleServer.Client(host: client.host, port: UInt16(clamping: client.port))
    }
}

extension ServerConfiguration {
    /// Autopilot's configuration while the cluster has stored none.
    var autopilot: AutopilotConfiguration {
        func duration(_ setting: Setting) -> GoDuration {
            GoDuration(milliseconds: Int64(settings.number(setting)))
        }
        var values = AutopilotConfiguration()
        values.cleanupDeadServers = settings.bool(.autopilotCleanup)
        values.minQuorum = UInt64(settings.number(.autopilotMinQuorum))
        values.lastContactThreshold = duration(.autopilotContactMilliseconds)
        values.maxTrailingLogs = UInt64(settings.number(.autopilotTrailingEntries))
        values.serverStabilizationTime = duration(.autopilotStableMilliseconds)
        return values
    }

    var autopilotOrigin: AutopilotRules.Origin {
        if Setting.autopilotRows.contains(where: settings.isGiven) { return .configured }
        return consul == nil ? .roost : .consulDefaults
    }

    /// Nil unless reconfigs are enabled.
    func reconfig(through admin: ClusterAdmin) -> ReconfigSettings? {
        guard ensemble.isReconfigEnabled else { return nil }
        return ReconfigSettings(allowsSingleVoter: !settings.bool(.standaloneEnabled)) {
            request,
            respond in
            Task { respond(await admin.perform(request)) }
        }
    }

    /// The one of the ZooKeeper port's addresses that clients of other machines are likeliest to
    /// reach.
    func zooKeeperAddress(port: Int) -> EnsembleServer.Client? {
        let hosts = clientAddresses.zooKeeper.split(separator: ",")
            .map { EnsembleServer.trimmed($0) }.filter(EnsembleServer.isHost)
        let host =
            hosts.first { $0 == advertise || EnsembleServer.isWildcard($0) }
            ?? hosts.first { !Self.isLoopback($0) } ?? hosts.first
        return host.map { EnsembleServer.Client(host: $0, port: UInt16(clamping: port)) }
    }
}
