import Bytes
import DNSProtocol

/// Consul's configuration as settings of Roost.
package struct TranslatedSettings: Equatable, Sendable {
    package struct Value: Equatable, Sendable {
        package var text: String
        /// The key in Consul's configuration.
        package var key: String
        /// PATH:LINE, or a flag.
        package var place: String
    }

    /// By the name of Roost's setting.
    package var values: [String: Value] = [:]
    package var definitions = ConsulDefinitions()
    /// The key `server`; nil if it is not set.
    package var isServer: Bool?
    package var agent = AgentKeys(MergedKeys())
    /// Files of the directories with other extensions.
    package var skippedFiles: [String] = []
    private var absent: [(key: String, reason: String)] = []

    package init() {}

    /// Records a key that has no effect here.
    mutating func ignore(_ key: String, _ reason: String) {
        absent.append((key, reason))
    }

    /// All that is ignored, with the reasons.
    package var warnings: [String] {
        var warnings = skippedFiles.map { "ignored \($0): its extension is not .hcl or .json" }
        var groups: [(reason: String, keys: [String])] = []
        for (key, reason) in absent {
            if let index = groups.firstIndex(where: { $0.reason == reason }) {
                groups[index].keys.append(key)
            } else {
                groups.append((reason, [key]))
            }
        }
        if !groups.isEmpty {
            let parts = groups.map { "\($0.keys.joined(separator: ", ")) (\($0.reason))" }
            warnings.append("ignored of Consul's configuration: " + parts.joined(separator: "; "))
        }
        return warnings
    }

    package static func == (left: TranslatedSettings, right: TranslatedSettings) -> Bool {
        left.values == right.values && left.definitions == right.definitions
            && left.isServer == right.isServer && left.agent == right.agent
            && left.warnings == right.warnings
    }
}

/// What a client agent reads beside settings. For a server some of these keys have no effect.
package struct AgentKeys: Equatable, Sendable {
    /// Hosts of servers, from `retry_join`.
    package let servers: [String]
    /// `node_id`; "": none.
    package let nodeID: String
    /// `node_meta`.
    package let metadata: [String: String]
    /// `acl.tokens.agent`.
    package let token: String
    /// The file of authorities that sign the servers' certificates; "": none.
    package let authority: String
    /// `verify_server_hostname`: the name in the servers' certificates.
    package let serverName: String?
    /// `enable_script_checks`: also for checks of the HTTP API.
    package let enablesScripts: Bool
    /// `enable_local_script_checks`.
    package let enablesLocalScripts: Bool
    /// `leave_on_terminate`.
    package let leavesOnTerminate: Bool

    static let names: Set<String> = ["leave_on_terminate", "node_id", "node_meta"]

    init(_ keys: MergedKeys) {
        servers = keys.texts("retry_join").map { text in
            let isAddress = Address(ByteString(text)) != nil
            return isAddress ? text : HostPort(text)?.host ?? text
        }
        nodeID = keys.text("node_id") ?? ""
        metadata = Dictionary(
            keys.map("node_meta").map { ($0.name, $0.text) },
            uniquingKeysWith: { _, last in last }
        )
        token = keys.text("acl.tokens.agent") ?? keys.text("acl.tokens.default") ?? ""
        authority =
            keys.text("tls.internal_rpc.ca_file") ?? keys.text("tls.defaults.ca_file") ?? ""
        let domain = (keys.text("domain") ?? "consul").split(separator: ".").joined(separator: ".")
        serverName =
            keys.flag("tls.internal_rpc.verify_server_hostname") == true
            ? "server.\(keys.text("datacenter")?.lowercased() ?? "dc1").\(domain)" : nil
        enablesScripts = keys.flag("enable_script_checks") ?? false
        enablesLocalScripts = keys.flag("enable_local_script_checks") ?? enablesScripts
        leavesOnTerminate = keys.flag("leave_on_terminate") ?? true
    }
}
