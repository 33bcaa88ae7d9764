import Bytes
import Settings
import TextFormats

/// Translates keys of Consul to settings of Roost. `AddressTranslation` has those of addresses,
/// `SecurityTranslation` those of TLS.
///
/// No key is dropped: one that no translation has used or refused is named in a warning.
struct SettingTranslation {
    let keys: MergedKeys
    let role: Role
    /// The host's addresses, for templates.
    let interfaces: [HostInterface]
    /// Whether Roost's own settings open an HTTPS port. The TLS keys then apply to that port.
    let hasOwnHTTPSPort: Bool
    /// Whether Roost's own settings turn ACLs on. The ACL keys then apply too.
    let hasOwnACLs: Bool
    private(set) var result = TranslatedSettings()
    private var handled: Set<String> = ["server"]

    /// - Parameter isAddition: if true, Consul's defaults do not replace Roost's.
    init(
        _ keys: MergedKeys,
        for role: Role,
        isDevelopment: Bool,
        isAddition: Bool = false,
        interfaces: [HostInterface],
        hasOwnHTTPSPort: Bool = false,
        hasOwnACLs: Bool = false
    ) throws(SourceError) {
        self.keys = keys
        self.role = role
        self.hasOwnHTTPSPort = hasOwnHTTPSPort
        self.hasOwnACLs = hasOwnACLs
        self.interfaces = interfaces
        for assignment in keys.all { try translate(assignment) }
        try translateAddresses()
        try translateCluster()
        translateAccess()
        try translateNames()
        try translateSecurity()
        try translateAudit()
        for assignment in keys.all where !handled.contains(assignment.key) { warn(of: assignment) }
        if !isAddition { addDefaults(isDevelopment: isDevelopment) }
    }

    mutating func set(_ setting: Setting, to text: String, from key: String) {
        result.values[setting] = GivenValue(text, from: .consul(key: key, place: keys.place(key)))
        use(key)
    }

    mutating func set(_ gossip: GossipKeys) { result.gossip = gossip }

    /// Marks the key as handled, so that it causes no warning.
    mutating func use(_ key: String) { handled.insert(key) }

    mutating func ignore(_ key: String, because reason: String) {
        result.ignore(key, because: reason)
        use(key)
    }

    /// Records an error that fails a check of the configuration, but is only a warning at a start.
    mutating func failCheck(of key: String, because reason: String) {
        result.errors.append("\(invalid(key, because: reason))")
    }

    func invalid(_ key: String, because reason: String) -> SourceError {
        .invalid(place: keys.place(key), reason: "\(key): \(reason)")
    }

    private mutating func warn(of assignment: Assignment) {
        guard let known = KnownKeys.all[assignment.key], known.hasEffect(assignment.value) else {
            return
        }
        switch known.use {
        case .absent(let reason), .combined(let reason): ignore(assignment.key, because: reason)
        case .setting, .refused: return
        }
    }

    // MARK: Keys with a meaning of their own

    private mutating func translate(_ assignment: Assignment) throws(SourceError) {
        let key = assignment.key
        switch KnownKeys.all[key]?.use {
        case .setting(let setting, .limit): limit(setting, from: key)
        case .setting(let setting, let form):
            // As in Consul, an empty value counts as unset.
            let text = try text(of: assignment, form: form)
            if !text.isEmpty { set(setting, to: text, from: key) }
        case .refused(let reason):
            if !assignment.value.isUnset { throw invalid(key, because: reason) }
        case .absent, .combined, nil: return
        }
    }

    private mutating func limit(_ setting: Setting, from key: String) {
        let wanted = keys.integer(key) ?? .max
        guard wanted > 0, let most = setting.range?.upperBound else { return }
        set(setting, to: "\(min(wanted, most))", from: key)
        if wanted > most { ignore(key, because: "lowered to \(most), the most that is served") }
    }

    private func text(
        of assignment: Assignment,
        form: ConsulKey.Form
    ) throws(SourceError) -> String {
        let (key, value) = (assignment.key, assignment.value)
        if KnownKeys.all[key]?.kind == .map {
            return try lines(of: key, separator: form == .headers ? ": " : ":")
        }
        let plain =
            switch value.single.content {
            case .flag(let flag): "\(flag)"
            case .number(let number): value.integer.map { "\($0)" } ?? number
            default: value.elements.compactMap(\.plainText).joined(separator: ",")
            }
        switch form {
        case .plain, .list, .limit, .headers, .combined: return plain
        case .lowercase: return plain.lowercased()
        case .port: return (value.integer ?? 0) > 0 ? plain : "-1"
        case .seconds: return plain.isEmpty ? "" : String(try seconds(plain, of: key))
        case .milliseconds: return plain.isEmpty ? "" : String(try milliseconds(plain, of: key))
        case .inverted: return plain == "true" ? "false" : "true"
        }
    }

    private func lines(of key: String, separator: String) throws(SourceError) -> String {
        let pairs = keys.map(key)
        if let pair = pairs.first(where: { $0.name.contains { ":=".contains($0) } }) {
            throw invalid(key, because: "the name \(Strconv.quoted(pair.name)) has : or =")
        }
        let lines = pairs.map { $0.name + separator + $0.text }
        guard !lines.contains(where: { $0.utf8.contains(UInt8(ascii: "\n")) }) else {
            throw invalid(key, because: "an entry has a line break; remove it")
        }
        return lines.joined(separator: "\n")
    }

    func seconds(_ text: String, of key: String) throws(SourceError) -> Int64 {
        let milliseconds = try milliseconds(text, of: key)
        return (milliseconds + 999) / 1_000
    }

    /// Parses a duration, rounding up so that a short one does not become zero.
    private func milliseconds(_ text: String, of key: String) throws(SourceError) -> Int64 {
        do throws(DecodeError) { return try GoDuration(parsing: text).milliseconds } catch {
            throw invalid(key, because: "invalid duration: \(error.text)")
        }
    }

    // MARK: Cluster, access and names

    private mutating func translateCluster() throws(SourceError) {
        let expected = keys.integer("bootstrap_expect") ?? 0
        if keys.flag("bootstrap") == true {
            guard expected <= 1 else {
                throw invalid(
                    "bootstrap_expect",
                    because: "'bootstrap_expect > 0' and 'bootstrap = true' are mutually exclusive"
                )
            }
            set(.bootstrapExpect, to: "1", from: "bootstrap")
            use("bootstrap_expect")
        } else if expected != 0 {
            set(.bootstrapExpect, to: "\(expected)", from: "bootstrap_expect")
        }
        let datacenter = result.values[.datacenter]?.text ?? "dc1"
        for key in ["primary_datacenter", "acl_datacenter"] {
            guard let primary = keys.text(key)?.lowercased(), !primary.isEmpty else { continue }
            use(key)
            if primary != datacenter { ignore(key, because: "there is one datacenter") }
        }
    }

    /// Translates the ACL keys. As in Consul, they have no effect while ACLs are off, except that
    /// an agent still sends its tokens.
    private mutating func translateAccess() {
        let isOldForm = keys.text("acl_datacenter")?.isEmpty == false
        let isEnabled = isOldForm ? true : keys.flag("acl.enabled")
        if let isEnabled {
            set(.aclEnabled, to: "\(isEnabled)", from: isOldForm ? "acl_datacenter" : "acl.enabled")
            use("acl.enabled")
        }
        result.restrictsMembers = !keys.texts("serf_lan_allowed_cidrs").isEmpty
        var settings: [Setting] = role == .agent ? [.aclDefaultToken] : []
        if isEnabled == true || hasOwnACLs {
            settings = [
                .aclDefaultPolicy, .aclDefaultToken, .aclDnsToken, .aclInitialManagementToken,
            ]
        }
        for setting in settings {
            guard let key = setting.consul?.names.first, let text = keys.text(key) else { continue }
            set(setting, to: text, from: key)
        }
    }

    private mutating func translateNames() throws(SourceError) {
        let key = "dns_config.service_ttl"
        var times: [String] = []
        for (service, text) in keys.map(key) {
            let seconds = try seconds(text, of: key)
            if service == "*" { set(.dnsServiceTtlSeconds, to: "\(seconds)", from: key) }
            if service != "*" { times.append("\(service)=\(seconds)") }
        }
        if !times.isEmpty { set(.dnsServiceTtls, to: times.joined(separator: ","), from: key) }
        if let limit = keys.integer("dns_config.udp_answer_limit") {
            // Consul sends at most 8 as well.
            let key = "dns_config.udp_answer_limit"
            set(.dnsUdpAnswerLimit, to: "\(min(max(limit, 1), 8))", from: key)
        }
        if let isJSON = keys.flag("log_json") {
            set(.logFormat, to: isJSON ? "json" : "text", from: "log_json")
        }
    }

    /// Adds Consul's defaults where Roost's differ. The ZooKeeper port stays closed, since an
    /// operator with Consul's configuration expects only Consul's ports.
    private mutating func addDefaults(isDevelopment: Bool) {
        var defaults: [Setting: String] = [
            .bind: isDevelopment ? "127.0.0.1" : "0.0.0.0", .clientBind: "127.0.0.1",
            .zookeeperPort: "-1",
        ]
        if role == .agent { defaults[.leaveOnTerminate] = "true" }
        if isDevelopment {
            defaults[.logLevel] = "debug"
            defaults[.bootstrapExpect] = "1"
            // This is not an error, because Consul's container image always passes a data
            // directory.
            if result.values.removeValue(forKey: .dataDir) != nil {
                ignore("data_dir", because: "-dev keeps nothing")
            }
        }
        let source = SettingSource.consulDefault(isDevelopment ? "-dev" : "Consul's default")
        result.values.merge(defaults.mapValues { GivenValue($0, from: source) }) { own, _ in own }
    }
}
