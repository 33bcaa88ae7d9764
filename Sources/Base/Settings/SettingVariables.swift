/// The settings in a process's environment.
package struct SettingVariables: Sendable {
    static let prefix = "ROOST_"

    package private(set) var values: [Setting: String] = [:]
    /// Of variables that begin with ROOST_ but name no setting: another program's, or mistyped.
    package private(set) var warnings: [String] = []

    package init(_ environment: [String: String]) {
        let settings = Dictionary(uniqueKeysWithValues: Setting.all.map { ($0.variable, $0) })
        for (name, text) in environment.sorted(by: { $0.key < $1.key }) {
            guard name.hasPrefix(Self.prefix), !Self.others.contains(name),
                !Self.isOfService(name: name, value: text)
            else { continue }
            guard let setting = settings[name] else {
                warnings.append(Self.warning(unknown: name))
                continue
            }
            values[setting] = text
            if case .pairs = setting.kind {
                values[setting] = text.split(separator: ",").joined(separator: "\n")
            }
        }
    }

    private static func warning(unknown name: String) -> String {
        // What all variables have in common makes none of them similar.
        let names = Setting.all.map { String($0.variable.dropFirst(prefix.count)) }
        let nearest = NearestName.find(String(name.dropFirst(prefix.count)), in: names)
        return "ignored unknown variable \(name)"
            + (nearest.map { "; did you mean \(prefix)\($0)?" } ?? "")
    }

    /// Whether Kubernetes, or Docker with --link, sets the variable for a service whose name begins
    /// with roost: ROOST_SERVICE_HOST, ROOST_HTTP_PORT_8500_TCP_ADDR, ROOST_HTTP_PORT=tcp://...
    private static func isOfService(name: String, value: String) -> Bool {
        name.contains(/_SERVICE_(HOST|PORT)|_PORT_[0-9]+_(TCP|UDP|SCTP)/)
            || name.hasSuffix("_PORT") && value.contains("://")
    }

    /// Variables that other parts of the project read.
    private static let others: Set<String> = [
        "ROOST_BIN", "ROOST_CACERT", "ROOST_CLIENT_CERT", "ROOST_CLIENT_KEY", "ROOST_CONFIG",
        "ROOST_FUZZ", "ROOST_HTTP_ADDR", "ROOST_OLD_BIN", "ROOST_REWRITE", "ROOST_TLS_SERVER_NAME",
        "ROOST_LOCK_FENCE", "ROOST_LOCK_SESSION", "ROOST_ZNODE_AUTH", "ROOST_ZNODE_AUTH_FILE",
    ]
}
