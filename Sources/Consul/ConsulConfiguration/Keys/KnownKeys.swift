import Settings
import TextFormats

/// The keys of Consul's configuration: those of all versions from 1.8 to 2.1, with what
/// they take and what becomes of them here. Paths are in lower case, with dots.
enum KnownKeys {
    struct Key: Sendable {
        let kind: ValueKind
        let use: KeyUse
        /// Whether Roost always behaves as if this flag were true, so that only false asks for a
        /// change.
        var holdsAnyway = false

        /// Whether the value asks for something other than what Roost does anyway.
        func hasEffect(_ value: SourceValue) -> Bool { value.isUnset == holdsAnyway }
    }

    static let all: [String: Key] = {
        var all: [String: Key] = [:]
        for group in KeyGroup.combined + KeyGroup.security + KeyGroup.absent {
            for (kind, names) in group.names {
                for name in names.split(whereSeparator: \.isWhitespace) {
                    all[String(name)] = Key(kind: kind, use: group.use)
                }
            }
            for name in group.flagsThatHold.split(whereSeparator: \.isWhitespace) {
                all[String(name)] = Key(kind: .flag, use: group.use, holdsAnyway: true)
            }
        }
        for setting in Setting.all {
            guard let key = setting.consul, key.form != .combined else { continue }
            for name in key.names {
                let kind = ValueKind(of: setting, form: key.form)
                all[name] = Key(kind: kind, use: .setting(setting, key.form))
            }
        }
        return all
    }()

    /// The blocks that have keys.
    static let blocks = Set(
        all.keys.flatMap { path in
            path.indices.filter { path[$0] == "." }.map { String(path[..<$0]) }
        }
    )

    /// Old names of keys.
    static let renamed: [String: String] = [
        "acl_agent_master_token": "acl.tokens.agent_recovery",
        "acl.tokens.agent_master": "acl.tokens.agent_recovery",
        "acl_agent_token": "acl.tokens.agent",
        "acl_default_policy": "acl.default_policy",
        "acl_down_policy": "acl.down_policy",
        "acl_enable_key_list_policy": "acl.enable_key_list_policy",
        "acl_master_token": "acl.tokens.initial_management",
        "acl.tokens.master": "acl.tokens.initial_management",
        "acl_replication_token": "acl.tokens.replication",
        "acl_token": "acl.tokens.default",
        "acl_ttl": "acl.token_ttl",
        "ca_file": "tls.defaults.ca_file",
        "ca_path": "tls.defaults.ca_path",
        "cert_file": "tls.defaults.cert_file",
        "enable_acl_replication": "acl.enable_token_replication",
        "key_file": "tls.defaults.key_file",
        "non_voting_server": "read_replica",
        "start_join": "retry_join",
        "start_join_wan": "retry_join_wan",
        "tls_cipher_suites": "tls.defaults.tls_cipher_suites",
        "tls_min_version": "tls.defaults.tls_min_version",
        "ui": "ui_config.enabled",
        "ui_content_path": "ui_config.content_path",
        "ui_dir": "ui_config.dir",
        "verify_incoming": "tls.defaults.verify_incoming",
        "verify_incoming_https": "tls.https.verify_incoming",
        "verify_incoming_rpc": "tls.internal_rpc.verify_incoming",
        "verify_outgoing": "tls.defaults.verify_outgoing",
        "verify_server_hostname": "tls.internal_rpc.verify_server_hostname",
    ]
}

/// The type of value that a key takes.
enum ValueKind: Sendable {
    case text
    case flag
    case integer
    case number
    case texts
    /// A map from names to texts.
    case map
    case anything

    fileprivate init(of setting: Setting, form: ConsulKey.Form) {
        switch (form, setting.kind) {
        case (.seconds, _), (.milliseconds, _): self = .text
        case (.list, _), (_, .list): self = .texts
        case (.headers, _), (_, .pairs): self = .map
        case (_, .text), (_, .choice): self = .text
        case (_, .number): self = .integer
        case (_, .bool): self = .flag
        }
    }

    /// What is expected instead of the value; nil if it is of this kind.
    func expectation(insteadOf value: SourceValue) -> String? {
        switch (self, value.single.content) {
        case (.text, .text), (.flag, .flag), (.integer, .number), (.number, .number): return nil
        case (.map, .block(let members)):
            let isMap = members.allSatisfy { Self.text.expectation(insteadOf: $0.value) == nil }
            return isMap ? nil : name
        case (.texts, _):
            guard case .list(let elements) = value.content else { return name }
            return elements.allSatisfy { Self.text.expectation(insteadOf: $0) == nil } ? nil : name
        case (.anything, _): return nil
        default: return name
        }
    }

    private var name: String {
        switch self {
        case .text: "text in double quotes"
        case .flag: "true or false"
        case .integer, .number: "a number"
        case .texts: "a list of texts, [\"...\"]"
        case .map: "a block of texts"
        case .anything: "anything"
        }
    }
}

/// What becomes of a key: it is translated, named in a warning, or refused.
enum KeyUse: Sendable {
    /// A row of `Settings` names the key.
    case setting(Setting, ConsulKey.Form)
    /// A translation reads the key together with others. If none uses it, a warning gives this
    /// reason.
    case combined(otherwise: String)
    /// The key has no effect in Roost. A warning gives this reason.
    case absent(String)
    /// The key is refused with this reason, because ignoring it would defeat its purpose.
    case refused(String)
}
