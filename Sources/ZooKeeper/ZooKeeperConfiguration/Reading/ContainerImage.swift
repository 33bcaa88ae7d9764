import Settings

/// The zoo.cfg that a well-known image's entrypoint generates if none is mounted.
struct ContainerImage {
    enum Maker: String {
        case official, bitnami, confluent
    }

    let maker: Maker
    private let host: ZooKeeperHost
    private(set) var properties: [Property] = []
    /// Bitnami's users of SASL as NAME:PASSWORD, with commas between them.
    private(set) var users: Property?
    private var readNames: Set<String> = ["ZOO_CONF_DIR"]

    init(_ maker: Maker, on host: ZooKeeperHost) {
        self.maker = maker
        self.host = host
    }

    /// Where the image looks for a mounted file.
    func path() throws(ConfigurationError) -> String {
        let named = try host.directory(namedBy: "ZOO_CONF_DIR")
        return switch maker {
        case .official: (named ?? "/conf") + "/zoo.cfg"
        case .bitnami: "/opt/bitnami/zookeeper/conf/zoo.cfg"
        case .confluent: "/etc/kafka/zookeeper.properties"
        }
    }

    /// What the image writes into a new `myid`.
    mutating func serverID() throws(ConfigurationError) -> Property {
        let name =
            switch maker {
            case .official: "ZOO_MY_ID"
            case .bitnami: "ZOO_SERVER_ID"
            case .confluent: "ZOOKEEPER_SERVER_ID"
            }
        return try variable(name) ?? Property(key: "myid", value: "1", place: "default of \(name)")
    }

    /// Roost's name for the level of log4j. An unknown one is left unread, and so gets a warning.
    mutating func logLevel() throws(ConfigurationError) -> Property? {
        let name =
            switch maker {
            case .official: "ZOO_LOG4J_PROP"
            case .bitnami: "ZOO_LOG_LEVEL"
            case .confluent: "ZOOKEEPER_LOG4J_ROOT_LOGLEVEL"
            }
        guard var found = try variable(name) else { return nil }
        // Appenders may follow the level.
        guard let level = Self.levels[found.value.prefix { $0 != "," }.trimmed.lowercased()] else {
            readNames.remove(name)
            return nil
        }
        found.value = level
        return found
    }

    private static let levels = [
        "all": "trace", "trace": "trace", "debug": "debug", "info": "info", "notice": "notice",
        "warn": "warning", "warning": "warning", "error": "error", "critical": "critical",
        "fatal": "critical", "off": "critical",
    ]

    mutating func generate() throws(ConfigurationError) {
        switch maker {
        case .official: try generateOfficial()
        case .bitnami: try generateBitnami()
        case .confluent: try generateConfluent()
        }
    }

    /// The host, with `JVMFLAGS` as the image's start scripts would set it.
    mutating func javaHost() throws(ConfigurationError) -> ZooKeeperHost {
        var result = host
        result.environment["JVMFLAGS"] = try variable("JVMFLAGS")?.value
        return result
    }

    /// The image's variables that nothing has read, without those of Kubernetes' services.
    var unreadNames: [String] {
        let prefix = maker == .confluent ? "ZOOKEEPER_" : "ZOO_"
        return host.environment.filter { name, value in
            let isOfService =
                value.hasPrefix("tcp://") || name.contains("_SERVICE_") || name.contains("_TCP_")
            return name.hasPrefix(prefix) && !readNames.contains(name) && !isOfService
        }.keys.sorted()
    }

    /// Reads a variable; nil if it is unset or empty. Bitnami's image also accepts `NAME_FILE`.
    private mutating func variable(_ name: String) throws(ConfigurationError) -> Property? {
        readNames.formUnion([name, name + "_FILE"])
        var found = Property(key: name, value: host.environment[name] ?? "", place: name)
        if maker == .bitnami, let path = host.environment[name + "_FILE"], !path.isEmpty {
            found.place = name + "_FILE"
            found.value = try host.secret(in: path, namedBy: found)
        }
        return found.value.isEmpty ? nil : found
    }

    private mutating func set(_ key: String, to value: String, at place: String? = nil) {
        properties.append(Property(key: key, value: value, place: place ?? "the image's default"))
    }

    private mutating func copy(
        _ name: String,
        to key: String,
        or usual: String? = nil
    ) throws(ConfigurationError) {
        let found = try variable(name)
        if let value = found?.value ?? usual { set(key, to: value, at: found?.place) }
    }

    // MARK: The official image

    private mutating func generateOfficial() throws(ConfigurationError) {
        try copy("ZOO_DATA_DIR", to: "dataDir", or: "/data")
        try copy("ZOO_DATA_LOG_DIR", to: "dataLogDir", or: "/datalog")
        try copy("ZOO_TICK_TIME", to: "tickTime", or: "2000")
        try copy("ZOO_INIT_LIMIT", to: "initLimit")
        try copy("ZOO_SYNC_LIMIT", to: "syncLimit")
        try copy("ZOO_AUTOPURGE_SNAPRETAINCOUNT", to: "autopurge.snapRetainCount")
        try copy("ZOO_AUTOPURGE_PURGEINTERVAL", to: "autopurge.purgeInterval")
        try copy("ZOO_MAX_CLIENT_CNXNS", to: "maxClientCnxns")
        try copy("ZOO_STANDALONE_ENABLED", to: "standaloneEnabled")
        try copy("ZOO_ADMINSERVER_ENABLED", to: "admin.enableServer")
        try copy("ZOO_4LW_COMMANDS_WHITELIST", to: "4lw.commands.whitelist")
        let port = try variable("ZOO_PORT").flatMap { $0.value.contains("://") ? nil : $0 }
        let number = port?.value ?? "2181"
        if try variable("ZOO_SERVERS") == nil {
            set("server.1", to: "localhost:2888:3888;\(number)", at: port?.place)
        }
        for name in ["ZOO_SERVERS", "ZOO_CFG_EXTRA"] {
            let lines = (try variable(name)?.value ?? "").words.joined(separator: "\n")
            for line in try PropertiesFile.parse(Array(lines.utf8), path: name) {
                set(line.key, to: line.value, at: name)
            }
        }
        // The image of 3.4 has no client port in its server lines, and sets it by itself.
        let hasPort = properties.contains {
            ["clientPort", "secureClientPort", "dynamicConfigFile"].contains($0.key)
                || $0.key.hasPrefix(ServerLine.prefix) && $0.value.contains(";")
        }
        if !hasPort { set("clientPort", to: number, at: port?.place) }
    }

    // MARK: Bitnami's image

    private mutating func isYes(_ name: String) throws(ConfigurationError) -> Bool {
        ["1", "yes", "true"].contains(try variable(name)?.value.lowercased())
    }

    private mutating func list(_ name: String) throws(ConfigurationError) -> [String] {
        let text = try variable(name)?.value ?? ""
        return text.split { ";,".contains($0) || $0.isWhitespace }.map { String($0) }
    }

    private mutating func generateBitnami() throws(ConfigurationError) {
        set("dataDir", to: "/bitnami/zookeeper/data")
        try copy("ZOO_PORT_NUMBER", to: "clientPort", or: "2181")
        try copy("ZOO_TICK_TIME", to: "tickTime", or: "2000")
        try copy("ZOO_MAX_SESSION_TIMEOUT", to: "maxSessionTimeout", or: "40000")
        try copy("ZOO_4LW_COMMANDS_WHITELIST", to: "4lw.commands.whitelist", or: "srvr, mntr")
        for (name, key) in Self.bitnamiKeys { try copy(name, to: key) }
        for (name, keys) in Self.bitnamiSwitches where try isYes(name) {
            for key in keys { set(key, to: "true", at: name) }
        }
        if try isYes("ZOO_ENABLE_ADMIN_SERVER") {
            try copy("ZOO_ADMIN_SERVER_PORT_NUMBER", to: "admin.serverPort", or: "8080")
            try copy("ZOO_ADMIN_SERVER_ADDRESS", to: "admin.serverAddress", or: "127.0.0.1")
        } else {
            set("admin.enableServer", to: "false")
        }
        let metrics = "ZOO_ENABLE_PROMETHEUS_METRICS"
        if try isYes(metrics) {
            set("metricsProvider.className", to: KnownProperties.prometheusProvider, at: metrics)
            try copy("ZOO_PROMETHEUS_METRICS_PORT_NUMBER", to: "metricsProvider.httpPort")
        }
        try addBitnamiServers()
        try addBitnamiSecurity()
        for name in host.environment.keys.sorted() where name.hasPrefix("ZOO_CFG_") {
            try copy(name, to: String(name.dropFirst("ZOO_CFG_".count)).replacing("_", with: "."))
        }
    }

    private static let bitnamiKeys: KeyValuePairs<String, String> = [
        "ZOO_DATA_LOG_DIR": "dataLogDir", "ZOO_INIT_LIMIT": "initLimit",
        "ZOO_SYNC_LIMIT": "syncLimit", "ZOO_PRE_ALLOC_SIZE": "preAllocSize",
        "ZOO_SNAPCOUNT": "snapCount", "ZOO_MAX_CNXNS": "maxCnxns",
        "ZOO_MAX_CLIENT_CNXNS": "maxClientCnxns", "ZOO_PEER_TYPE": "peerType",
        "ZOO_AUTOPURGE_INTERVAL": "autopurge.purgeInterval",
        "ZOO_AUTOPURGE_RETAIN_COUNT": "autopurge.snapRetainCount",
    ]

    private static let bitnamiSwitches: KeyValuePairs<String, [String]> = [
        "ZOO_RECONFIG_ENABLED": ["reconfigEnabled"],
        "ZOO_LISTEN_ALLIPS_ENABLED": ["quorumListenOnAllIPs"],
        "ZOO_TLS_QUORUM_ENABLE": ["sslQuorum"],
        "ZOO_ENABLE_QUORUM_AUTH": ["quorum.auth.enableSasl"],
    ]

    /// Reads `ZOO_SERVERS`: items HOST:PORT:PORT, numbered from 1 unless each ends in ::ID. A
    /// single one is ignored.
    private mutating func addBitnamiServers() throws(ConfigurationError) {
        let servers = try list("ZOO_SERVERS")
        guard servers.count > 1 else { return }
        let port = try variable("ZOO_PORT_NUMBER")?.value ?? "2181"
        for (index, server) in servers.enumerated() {
            let parts = server.split(separator: "::", maxSplits: 1)
            let id = parts.count == 2 ? String(parts[1]) : "\(index + 1)"
            set(ServerLine.prefix + id, to: "\(parts.first ?? "");\(port)", at: "ZOO_SERVERS")
        }
    }

    /// The users to whom the image's first start gives the tree, even if a zoo.cfg is mounted.
    mutating func treeOwners() throws(ConfigurationError) -> Property? {
        guard maker == .bitnami, try isYes("ZOO_ENABLE_AUTH") else { return nil }
        let names = try list("ZOO_SERVER_USERS")
        for name in names where name.contains("@") {
            guard !["@", "/@"].contains(name.filter { "/@".contains($0) }) else { continue }
            let reason = "no access list can name \(name.shown); write NAME or NAME@REALM"
            throw .file(path: "ZOO_SERVER_USERS", reason: reason)
        }
        let text = names.joined(separator: ",")
        return names.isEmpty
            ? nil : Property(key: "ZOO_SERVER_USERS", value: text, place: "ZOO_ENABLE_AUTH")
    }

    private mutating func addBitnamiSecurity() throws(ConfigurationError) {
        if try isYes("ZOO_TLS_CLIENT_ENABLE") {
            try copy("ZOO_TLS_PORT_NUMBER", to: "secureClientPort", or: "3181")
            try copy("ZOO_TLS_CLIENT_AUTH", to: "ssl.clientAuth")
            for store in ["keyStore", "trustStore"] {
                let name = "ZOO_TLS_CLIENT_\(store.uppercased())"
                try copy(name + "_FILE", to: "ssl.\(store).location")
                try copy(name + "_PASSWORD", to: "ssl.\(store).password")
            }
        }
        guard try isYes("ZOO_ENABLE_AUTH") else { return }
        let (names, passwords) = (try list("ZOO_SERVER_USERS"), try list("ZOO_SERVER_PASSWORDS"))
        guard !names.isEmpty, names.count == passwords.count else {
            let reason = "needs ZOO_SERVER_USERS, and as many ZOO_SERVER_PASSWORDS"
            throw .file(path: "ZOO_ENABLE_AUTH", reason: reason)
        }
        let pairs = zip(names, passwords).map { "\($0):\($1)" }.joined(separator: ",")
        users = Property(key: "ZOO_SERVER_USERS", value: pairs, place: "ZOO_ENABLE_AUTH")
    }

    // MARK: Confluent's image

    /// In this image each variable is a key in capitals, with underscores between its words.
    private mutating func generateConfluent() throws(ConfigurationError) {
        func letters(_ text: some StringProtocol) -> String {
            text.lowercased().filter { $0 != "_" && $0 != "." }
        }
        set("dataDir", to: "/var/lib/zookeeper/data")
        set("dataLogDir", to: "/var/lib/zookeeper/log")
        var keys = ["sslocps": "ssl.ocsp"]
        let providers = ["authProvider.sasl", "authProvider.x509"]
        for key in KnownProperties.names + providers { keys[letters(key)] = key }
        let prefix = "ZOOKEEPER_"
        for name in host.environment.keys.sorted() where name.hasPrefix(prefix) {
            guard let key = keys[letters(name.dropFirst(prefix.count))], !key.hasPrefix("data"),
                host.environment[name]?.hasPrefix("tcp://") == false
            else { continue }
            try copy(name, to: key)
        }
        for key in ["server", "group", "weight"] {
            guard let found = try variable("\(prefix)\(key.uppercased())S") else { continue }
            for (index, value) in found.value.parts(between: ";").enumerated() {
                set("\(key).\(index + 1)", to: value, at: found.place)
            }
        }
    }
}
