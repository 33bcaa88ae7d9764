import Settings
import TextFormats

/// The flags of `consul agent`. Each has one or two dashes, and takes its value after `=` or from
/// the next word.
package struct ConsulFlags: Equatable, Sendable {
    /// `-config-dir` and `-config-file`, in their order.
    package private(set) var paths: [String] = []
    /// The value of `-config-format`, which applies to all files, whatever their names.
    private(set) var format: FileFormat?
    /// Whether `-dev` was given.
    package private(set) var isDevelopment = false
    /// The pieces of configuration given with `-hcl`, which override all other sources.
    private(set) var pieces: [String] = []
    /// The flags that are also keys.
    private(set) var assignments: [Assignment] = []

    package init() {}

    /// Whether no flag of Consul was given.
    package var isEmpty: Bool {
        paths.isEmpty && pieces.isEmpty && assignments.isEmpty && format == nil && !isDevelopment
    }

    /// - Parameter others: Roost's own flags with their dashes, which an error may suggest.
    package init(_ words: [String], others: [String] = []) throws(SourceError) {
        var words = words[...]
        while let word = words.popFirst() {
            guard word.hasPrefix("-"), word != "-", word != "--" else {
                throw .usage("Unexpected argument '\(word)'")
            }
            let parts = word.drop { $0 == "-" }.split(
                separator: "=",
                maxSplits: 1,
                omittingEmptySubsequences: false
            )
            let name = parts.isEmpty ? "" : String(parts[0])
            let value = parts.count > 1 ? String(parts[1]) : nil
            guard Self.isKnown(name) else { throw Self.unknown(word, named: name, others: others) }
            try read(name, attached: value, rest: &words)
        }
        // The entry script of Consul's image puts its own -data-dir before the user's.
        try LostValues.refuse(among: assignments.filter { $0.key != "data_dir" })
    }

    private mutating func read(
        _ name: String,
        attached: String?,
        rest words: inout ArraySlice<String>
    ) throws(SourceError) {
        if name == "dev" {
            isDevelopment = try Self.bool(attached ?? "true", of: name)
            return
        }
        let key = Self.keys[name]
        let kind = key.flatMap { KnownKeys.all[$0]?.kind } ?? .text
        if kind == .flag, let key {
            return add(.flag(try Self.bool(attached ?? "true", of: name)), as: key, flag: name)
        }
        guard let value = attached ?? words.popFirst() else {
            throw .usage("Missing value for '-\(name)'")
        }
        guard let key else { return try readSource(name, value: value) }
        switch kind {
        case .integer, .number:
            guard let number = Int(value) else {
                throw .usage("The value '\(value)' is invalid for '-\(name)': not a number")
            }
            add(.number("\(number)"), as: key, flag: name)
        case .texts: add(.list([SourceValue(.text(value))]), as: key, flag: name)
        case .map:
            let parts = value.split(separator: ":", maxSplits: 1).map(String.init)
            let text = SourceValue(.text(parts.count > 1 ? parts[1] : ""))
            add(.block([.init(name: parts.first ?? "", value: text)]), as: key, flag: name)
        case .text, .flag, .anything: add(.text(value), as: key, flag: name)
        }
    }

    private mutating func readSource(_ name: String, value: String) throws(SourceError) {
        switch name {
        case "config-format":
            guard let format = FileFormat(rawValue: value) else {
                throw .usage("-config-format must be either 'hcl' or 'json'")
            }
            self.format = format
        case "hcl": pieces.append(value)
        default: paths.append(value)
        }
    }

    private mutating func add(_ content: SourceValue.Content, as key: String, flag name: String) {
        assignments.append(Assignment(key: key, value: SourceValue(content), place: "-\(name)"))
    }

    /// Parses a boolean as Go's `strconv.ParseBool` does.
    private static func bool(_ text: String, of name: String) throws(SourceError) -> Bool {
        do { return try Strconv.parseBool(text) } catch {
            throw .usage("The value '\(text)' is invalid for '-\(name)': not true or false")
        }
    }

    private static func unknown(
        _ word: String,
        named name: String,
        others: [String]
    ) -> SourceError {
        let flag = word.prefix { $0 != "=" }
        let known = keys.keys.sorted().map { "-\($0)" } + sources.sorted().map { "-\($0)" }
        let nearest = NearestName.find(name, in: others + known)
        let advice = nearest.map { ". Did you mean '\($0)'?" } ?? ""
        return .usage("Unknown option '\(flag)'\(advice)")
    }

    // MARK: Names

    private static let sources: Set<String> = [
        "config-dir", "config-file", "config-format", "dev", "hcl",
    ]

    private static func isKnown(_ name: String) -> Bool {
        keys[name] != nil || sources.contains(name)
    }

    /// The configuration key that each flag sets. Most flags are named like their key.
    private static let keys: [String: String] = {
        var keys: [String: String] = [
            "advertise": "advertise_addr", "advertise-wan": "advertise_addr_wan",
            "allow-write-http-from": "http_config.allow_write_http_from", "bind": "bind_addr",
            "check_output_max_size": "check_output_max_size", "client": "client_addr",
            "dns-port": "ports.dns", "grpc-port": "ports.grpc", "grpc-tls-port": "ports.grpc_tls",
            "http-port": "ports.http", "https-port": "ports.https", "join": "retry_join",
            "join-wan": "retry_join_wan", "node": "node_name", "non-voting-server": "read_replica",
            "primary-gateway": "primary_gateways", "recursor": "recursors",
            "rejoin": "rejoin_after_leave", "serf-lan-bind": "serf_lan",
            "serf-lan-port": "ports.serf_lan", "serf-wan-bind": "serf_wan",
            "serf-wan-port": "ports.serf_wan", "server-port": "ports.server",
            "syslog": "enable_syslog", "ui": "ui_config.enabled",
            "ui-content-path": "ui_config.content_path", "ui-dir": "ui_config.dir",
        ]
        let same = """
            alt-domain auto-reload-config bootstrap bootstrap-expect data-dir datacenter
            default-query-time disable-host-node-id disable-keyring-file domain
            enable-local-script-checks enable-script-checks encrypt log-file log-json log-level
            log-rotate-bytes log-rotate-duration log-rotate-max-files max-query-time node-id
            node-meta pid-file protocol raft-protocol read-replica retry-interval
            retry-interval-wan retry-join retry-join-wan retry-max retry-max-wan segment
            serf-lan-allowed-cidrs serf-wan-allowed-cidrs server
            """
        for name in same.split(whereSeparator: \.isWhitespace) {
            keys[String(name)] = String(name.map { $0 == "-" ? "_" : $0 })
        }
        return keys
    }()
}

/// The languages of configuration files.
package enum FileFormat: String, Sendable {
    case hcl
    case json
}
