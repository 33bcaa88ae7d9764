/// The settings of servers and agents. One row (`Setting`) says all there is to say of a setting;
/// its flag, its variable, its key in the file, `roost config` and the reference derive from it.
///
/// It must never read a file or the environment, or know what a setting is used for.
///
/// Map: `Rows/` has the rows by topic. `ConsulKey` is a row's name in Consul's configuration.
/// `ResolvedSettings` checks the values of all sources against the rows, and is what others read;
/// `ConfigurationError` says what is wrong. `SettingVariables` finds settings in the environment,
/// and `NearestName` the name that a mistyped one may mean.
/// `SettingReference` is the manual's page. `IgnoredKeys` names the keys of Consul or ZooKeeper
/// that have no row.
extension Setting {
    /// All settings, in the order of the reference.
    package static let all: [Setting] =
        nodeRows + ensembleRows + autopilotRows + clientRows + dnsRows + securityRows + accessRows
        + authenticationRows
        + storageRows + historyRows + logRows + telemetryRows + auditRows + rateRows
        + zooKeeperRows
        + agentRows + consoleRows + coordinateRows + znodeRows + exportRows

    private static let byKey = Dictionary(uniqueKeysWithValues: all.map { ($0.key, $0) })

    /// The setting with this key in the JSON file.
    package static func named(_ key: String) -> Setting? { byKey[key] }
}

/// What a process is.
package enum Role: String, CaseIterable, Sendable {
    /// A member of the cluster.
    case server
    /// Serves one machine's programs, and asks the servers.
    case agent
}
