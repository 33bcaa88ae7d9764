import Settings

/// The addresses on which the ports of clients listen, each a list with commas.
package struct ClientAddresses: Hashable, Sendable {
    package var zooKeeper: String
    package var http: String
    package var https: String
    package var dns: String

    init(reading settings: ResolvedSettings, bind: String) {
        func address(_ setting: Setting, or fallback: String) -> String {
            let text = settings.text(setting)
            return text.isEmpty ? fallback : text
        }
        zooKeeper = address(.clientBind, or: bind)
        http = address(.httpBind, or: zooKeeper)
        https = address(.httpsBind, or: zooKeeper)
        dns = address(.dnsBind, or: zooKeeper)
    }
}
