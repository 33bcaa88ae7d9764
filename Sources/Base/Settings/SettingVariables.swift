/// The settings found in a process's environment, with warnings about unknown ROOST_ variables.
package struct SettingVariables: Sendable {
    /// Who reads the environment.
    package enum Reader: Sendable {
        case serverOrAgent
        case client
    }

    static let prefix = "ROOST_"
    private static let settings = Dictionary(
        uniqueKeysWithValues: Setting.all.map { ($0.variable, $0) }
    )

    package private(set) var values: [Setting: String] = [:]
    /// Warnings about variables that begin with ROOST_ but name no setting: another program's, or
    /// mistyped.
    package private(set) var warnings: [String] = []
    /// The error for the first unknown variable that looks like a mistyped security setting.
    package private(set) var refusal: ConfigurationError?

    package init(_ environment: [String: String], for reader: Reader = .serverOrAgent) {
        for (name, text) in environment.sorted(by: { $0.key < $1.key }) {
            if reader == .serverOrAgent, Self.ofConsulsAgent.contains(name) {
                warnings.append("ignored variable \(name): Roost has no such feature")
            }
            guard name.hasPrefix(Self.prefix), !Self.isOfService(name: name, value: text) else {
                continue
            }
            guard let setting = Self.settings[name] else {
                judge(String(name.dropFirst(Self.prefix.count)), isEmpty: text.isEmpty, for: reader)
                continue
            }
            values[setting] = text
            if case .pairs = setting.kind {
                values[setting] = text.split(separator: ",").joined(separator: "\n")
            }
        }
    }

    /// Refuses an empty variable that would remove a protection or a port's address of a file.
    /// Templates leave such variables behind when they have no value for them.
    package static func refuseEmpty(
        among own: [Setting: GivenValue],
        over layer: [Setting: GivenValue]
    ) throws(ConfigurationError) {
        func isBlank(_ text: String) -> Bool { text.allSatisfy { $0.isWhitespace || $0 == "," } }
        let binds = Setting.all.filter { $0.key.lowercased().hasSuffix("bind") }
        for setting in protectingSettings + binds {
            guard let given = own[setting], given.source == .environment, isBlank(given.text),
                let hidden = layer[setting], !isBlank(hidden.text),
                hidden.source != .zooKeeperDefault
            else { continue }
            if case .consulDefault = hidden.source { continue }
            let reason =
                "is empty, and would remove the value from \(hidden.source); unset the variable, "
                + "or give \(setting.flag) '' if that is meant"
            throw .file(path: setting.variable, reason: reason)
        }
    }

    /// - Parameter name: the variable's name without the prefix, which would make all names
    ///   similar.
    private mutating func judge(_ name: String, isEmpty: Bool, for reader: Reader) {
        guard !(Self.ofClients + Self.others).contains(name) else { return }
        let known = reader == .client ? Self.ofClients : Self.names(of: Setting.all)
        let nearest =
            NearestName.find(name, in: known) ?? known.first { $0.hasSuffix("_" + name) }
        let advice = nearest.map { "; did you mean \(Self.prefix)\($0)?" } ?? ""
        guard !isEmpty, Self.seemsToProtect(name, near: nearest, for: reader) else {
            return warnings.append("ignored unknown variable \(Self.prefix)\(name)\(advice)")
        }
        let reason = "unknown variable, which would protect nothing; correct or unset it"
        refusal = refusal ?? .file(path: Self.prefix + name, reason: reason + advice)
    }

    /// Whether the name looks like a security setting: a typo of one, or a made-up name of its
    /// family.
    private static func seemsToProtect(_ name: String, near nearest: String?, for reader: Reader)
        -> Bool
    {
        var protecting = ofClientsProtection
        if reader == .serverOrAgent {
            let families = ["ACL_", "JAAS_", "KERBEROS_", "SASL_", "TLS_"]
            if families.contains(where: name.hasPrefix) { return true }
            protecting = names(of: protectingSettings)
        }
        return protecting.contains {
            name.hasPrefix($0 + "_") || $0 == nearest && NearestName.isSlip(name, of: $0)
        }
    }

    private static func names(of settings: [Setting]) -> [String] {
        settings.map { String($0.variable.dropFirst(prefix.count)) }
    }

    /// Whether Kubernetes, or Docker with --link, sets the variable for a service whose name begins
    /// with roost: ROOST_SERVICE_HOST, ROOST_HTTP_PORT_8500_TCP_ADDR, ROOST_HTTP_PORT=tcp://...
    private static func isOfService(name: String, value: String) -> Bool {
        // Only the last test compiles a regular expression, which takes long for a command.
        name.contains("_SERVICE_HOST") || name.contains("_SERVICE_PORT")
            || name.hasSuffix("_PORT") && value.contains("://")
            || name.contains("_PORT_") && name.contains(/_PORT_[0-9]+_(TCP|UDP|SCTP)/)
    }

    private static let protectingSettings =
        Setting.securityRows + Setting.accessRows + Setting.authenticationRows
        + [.allowWriteHttpFrom, .auditFile, .zooCfg]

    private static let ofClientsProtection = [
        "CACERT", "CAPATH", "CLIENT_CERT", "CLIENT_KEY", "HTTP_AUTH", "HTTP_SSL",
        "HTTP_SSL_VERIFY", "HTTP_TOKEN", "HTTP_TOKEN_FILE", "TLS_SERVER_NAME", "ZNODE_AUTH",
        "ZNODE_AUTH_FILE",
    ]
    private static let ofClients = ofClientsProtection + ["HTTP_ADDR", "NAMESPACE", "PARTITION"]

    /// Variables that other parts of the project read or set.
    private static let others = [
        "ARGUMENTS", "BENCH", "BIN", "CHURN_BIN", "CONFIG", "FUZZ", "LOCK_FENCE", "LOCK_SESSION",
        "MACHINES", "OLD_BIN", "REWRITE", "TEST",
    ]

    private static let ofConsulsAgent = [
        "CONSUL_LICENSE", "CONSUL_LICENSE_PATH", "CONSUL_UI_BETA", "CONSUL_UI_LEGACY",
    ]
}
