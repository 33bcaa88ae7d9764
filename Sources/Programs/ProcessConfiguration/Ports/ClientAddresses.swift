import Settings

/// The addresses on which the ports of clients listen, each a list with commas.
package struct ClientAddresses: Hashable, Sendable {
    package var zooKeeper: String
    package var zooKeeperSecure: String
    package var zooKeeperAdmin: String
    package var zooKeeperMetrics: String
    package var http: String
    package var https: String
    package var dns: String

    init(reading settings: ResolvedSettings, bind: String) {
        func address(_ setting: Setting, or fallback: String) -> String {
            let text = settings.text(setting)
            return text.isEmpty ? fallback : text
        }
        zooKeeper = address(.clientBind, or: bind)
        zooKeeperSecure = address(.zookeeperSecureBind, or: zooKeeper)
        zooKeeperAdmin = address(.zookeeperAdminBind, or: zooKeeper)
        zooKeeperMetrics = address(.zookeeperMetricsBind, or: zooKeeper)
        http = address(.httpBind, or: zooKeeper)
        https = address(.httpsBind, or: zooKeeper)
        dns = address(.dnsBind, or: zooKeeper)
    }
}
