import Bytes
import ConsulProtocol
import DNSProtocol

/// Translates keys of Consul to settings of Roost. `SecurityTranslation` has those of TLS.
struct SettingTranslation {
    let keys: MergedKeys
    let runsServer: Bool
    private let interfaces: [HostInterface]
    private(set) var result = TranslatedSettings()

    /// - Parameter interfaces: the host's addresses, for templates.
    init(
        _ keys: MergedKeys,
        of flags: ConsulFlags,
        interfaces: [HostInterface]
    ) throws(SourceError) {
        self.keys = keys
        runsServer = flags.runsServer
        self.interfaces = interfaces
        result.isServer = keys.flag("server")
        result.agent = AgentKeys(keys)
        for assignment in keys.all { try translate(assignment) }
        try translateAddresses()
        try translateCluster()
        translateAccess()
        try translateNames()
        try translateSecurity()
        addDefaults(isDevelopment: flags.isDevelopment)
    }

    mutating func set(_ setting: String, _ text: String, from key: String) {
        result.values[setting] = .init(text: text, key: key, place: keys.place(key))
    }

    mutating func ignore(_ key: String, _ reason: String) { result.ignore(key, reason) }

    func invalid(_ key: String, _ reason: String) -> SourceError {
        .invalid(place: keys.place(key), reason: "\(key): \(reason)")
    }

    // MARK: Keys with a meaning of their own

    private mutating func translate(_ assignment: Assignment) throws(SourceError) {
        let key = assignment.key
        switch KnownKeys.all[key]?.use ?? .needless {
        case .setting(let setting, let form):
            // As in Consul, an empty value is none.
            let text = try text(of: assignment, form)
            if !text.isEmpty { set(setting, text, from: key) }
        case .absent(let reason):
            let isRead = AgentKeys.names.contains(key) && !runsServer
            if !isRead, !assignment.value.isUnset { result.ignore(key, reason) }
        case .refused(let reason):
            if !assignment.value.isUnset { throw invalid(key, reason) }
        case .combined, .needless: return
        }
    }

    private func text(
        of assignment: Assignment,
        _ form: ValueForm
    ) throws(SourceError) -> String {
        let value = assignment.value
        let plain =
            switch value.single.content {
            case .flag(let flag): "\(flag)"
            case .number(let number): value.integer.map { "\($0)" } ?? number
            default: value.elements.compactMap(\.plainText).joined(separator: ",")
            }
        switch form {
        case .plain: return plain
        case .lowercase: return plain.lowercased()
        case .port: return (value.integer ?? 0) > 0 ? plain : "-1"
        case .seconds:
            let seconds = try seconds(plain, assignment.key)
            return "\(seconds)"
        case .milliseconds:
            let milliseconds = try milliseconds(plain, assignment.key)
            return "\(milliseconds)"
        case .inverted: return plain == "true" ? "false" : "true"
        case .headers:
            let lines = keys.map(assignment.key).map { "\($0.name): \($0.text)" }
            guard !lines.contains(where: { $0.utf8.contains(UInt8(ascii: "\n")) }) else {
                throw invalid(assignment.key, "a header has a line break; remove it")
            }
            return lines.joined(separator: "\n")
        }
    }

    private func seconds(_ text: String, _ key: String) throws(SourceError) -> Int64 {
        let milliseconds = try milliseconds(text, key)
        return (milliseconds + 999) / 1_000
    }

    /// Rounded up, so that a short time is not none.
    private func milliseconds(_ text: String, _ key: String) throws(SourceError) -> Int64 {
        do throws(DecodeError) { return try GoDuration(parsing: text).milliseconds } catch {
            throw invalid(key, "invalid duration: \(error.text)")
        }
    }

    // MARK: Addresses

    private mutating func translateAddresses() throws(SourceError) {
        if keys.text("client_addr")?.isEmpty == true {
            throw invalid("client_addr", "without an address no client could connect")
        }
        let settings = [
            "bind_addr": "bind", "advertise_addr": "advertise", "client_addr": "clientBind",
            "addresses.http": "httpBind", "addresses.https": "httpsBind",
            "addresses.dns": "dnsBind",
        ]
        for key in settings.keys.sorted() {
            guard let setting = settings[key], var addresses = try addresses(key) else { continue }
            if key == "addresses.http" { try translateSocket(&addresses) }
            if addresses.isEmpty { continue }
            set(setting, try single(addresses, key), from: key)
        }
        if let advertised = result.values["advertise"]?.text, Self.isEvery(advertised) {
            throw invalid("advertise_addr", "cannot be 0.0.0.0, :: or [::]")
        }
    }

    /// Takes the Unix socket out of the addresses. If no other is left, the port stays closed, as
    /// in Consul.
    private mutating func translateSocket(_ addresses: inout [String]) throws(SourceError) {
        let key = "addresses.http"
        let sockets = addresses.filter(Self.isSocket)
        guard let socket = sockets.first else { return }
        guard sockets.count == 1 else {
            throw invalid(key, "one Unix socket can be served, not \(sockets.count)")
        }
        set("httpSocket", socket, from: key)
        addresses.removeAll(where: Self.isSocket)
        if addresses.isEmpty { set("httpPort", "-1", from: key) }
    }

    private static func isSocket(_ address: String) -> Bool { address.hasPrefix("unix://") }

    private static func isEvery(_ address: String) -> Bool {
        address == "0.0.0.0" || address == "::"
    }

    /// The addresses of a key; nil if it has none.
    private func addresses(_ key: String) throws(SourceError) -> [String]? {
        guard let text = keys.text(key), !text.isEmpty else { return nil }
        let addresses = try expand(text, key).split(whereSeparator: \.isWhitespace).map {
            $0 == "[::]" ? "::" : String($0)
        }
        guard !addresses.isEmpty else {
            throw invalid(key, "\(text) gives no address of this host")
        }
        return addresses
    }

    private func single(_ addresses: [String], _ key: String) throws(SourceError) -> String {
        if addresses.contains(where: Self.isSocket) {
            throw invalid(key, "a Unix socket is served only in addresses.http; give an address")
        }
        if let every = addresses.first(where: Self.isEvery) { return every }
        guard addresses.count == 1 else {
            throw invalid(
                key,
                "one address can be served, not \(addresses.count); 0.0.0.0 serves all"
            )
        }
        return addresses[0]
    }

    private func expand(_ text: String, _ key: String) throws(SourceError) -> String {
        guard let expanded = AddressTemplate.expand(text, interfaces) else {
            throw invalid(key, "\(text) cannot be evaluated here; write the address")
        }
        return expanded
    }

    // MARK: Cluster

    private mutating func translateCluster() throws(SourceError) {
        let expected = keys.integer("bootstrap_expect") ?? 0
        if keys.flag("bootstrap") == true {
            guard expected <= 1 else {
                throw invalid(
                    "bootstrap_expect",
                    "'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive"
                )
            }
            set("bootstrapExpect", "1", from: "bootstrap")
        } else if expected != 0 {
            set("bootstrapExpect", "\(expected)", from: "bootstrap_expect")
        }
        var servers: [String] = []
        for text in keys.texts("retry_join") {
            guard !text.contains("provider=") else {
                throw invalid(
                    "retry_join",
                    "servers are not looked up at cloud providers; list their addresses"
                )
            }
            for address in try expand(text, "retry_join").split(whereSeparator: \.isWhitespace) {
                servers.append(peer(String(address)))
            }
        }
        if !servers.isEmpty {
            set("retryJoin", servers.joined(separator: ","), from: "retry_join")
        }
        let datacenter = result.values["datacenter"]?.text ?? "dc1"
        for key in ["primary_datacenter", "acl_datacenter"] {
            let primary = keys.text(key)?.lowercased() ?? datacenter
            if primary != datacenter { result.ignore(key, "there is one datacenter") }
        }
    }

    /// HOST:PORT of a server's peer port. Consul names the port of gossip instead, which Roost does
    /// not have.
    private func peer(_ text: String) -> String {
        let gossipPort = keys.integer("ports.serf_lan") ?? 8301
        let peerPort = keys.integer("ports.server") ?? 8300
        if Address(ByteString(text)) == nil, let given = HostPort(text) {
            let port = given.port == gossipPort ? peerPort : given.port
            return HostPort(host: given.host, port: port).text
        }
        let host = text.filter { $0 != "[" && $0 != "]" }
        return HostPort(host: host, port: peerPort).text
    }

    // MARK: Access and names

    /// With ACLs off the other keys have no effect in Consul either.
    private mutating func translateAccess() {
        let isOldForm = keys.text("acl_datacenter")?.isEmpty == false
        guard isOldForm || keys.flag("acl.enabled") == true else { return }
        set("aclEnabled", "true", from: isOldForm ? "acl_datacenter" : "acl.enabled")
        let settings = [
            "acl.default_policy": "aclDefaultPolicy", "acl.tokens.default": "aclDefaultToken",
            "acl.tokens.dns": "aclDnsToken",
            "acl.tokens.initial_management": "aclInitialManagementToken",
        ]
        for (key, setting) in settings {
            if let text = keys.text(key) { set(setting, text, from: key) }
        }
    }

    private mutating func translateNames() throws(SourceError) {
        let key = "dns_config.service_ttl"
        var times: [String] = []
        for (service, text) in keys.map(key) {
            let seconds = try seconds(text, key)
            if service == "*" { set("dnsServiceTtlSeconds", "\(seconds)", from: key) }
            if service != "*" { times.append("\(service)=\(seconds)") }
        }
        if !times.isEmpty { set("dnsServiceTtls", times.joined(separator: ","), from: key) }
        if let limit = keys.integer("dns_config.udp_answer_limit") {
            // Consul sends at most 8 as well.
            let key = "dns_config.udp_answer_limit"
            set("dnsUdpAnswerLimit", "\(min(max(limit, 1), 8))", from: key)
        }
        if let isJSON = keys.flag("log_json") {
            set("logFormat", isJSON ? "json" : "text", from: "log_json")
        }
    }

    /// Where Roost's defaults differ. Its ZooKeeper port stays closed: who brings Consul's
    /// configuration expects Consul's ports.
    private mutating func addDefaults(isDevelopment: Bool) {
        var defaults = [
            "bind": isDevelopment ? "127.0.0.1" : "0.0.0.0", "clientBind": "127.0.0.1",
            "zookeeperPort": "-1",
        ]
        if isDevelopment {
            defaults["logLevel"] = "debug"
            defaults["bootstrapExpect"] = "1"
        }
        for (setting, text) in defaults where result.values[setting] == nil {
            let place = isDevelopment ? "-dev" : "Consul's default"
            result.values[setting] = .init(text: text, key: setting, place: place)
        }
    }
}
