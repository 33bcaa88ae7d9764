/// A setting of the server, from the configuration file, the environment or a flag; later ones win.
///
/// The case name is the key in the JSON file; the flag is the name in kebab case (`--data-dir`),
/// the variable in capitals (`ROOST_DATA_DIR`).
package enum Setting: String, CaseIterable, Sendable {
    case name
    case dataDir
    case bind
    case clientBind
    case httpBind
    case httpsBind
    case dnsBind
    case zookeeperPort
    case httpPort
    case dnsPort
    case peerPort
    case cluster
    case join
    case retryJoin
    case bootstrapExpect
    case advertise
    case datacenter
    case holdLevel
    case firstIndex
    case eventLoops
    case pollMicroseconds
    case tickMilliseconds
    case minSessionTimeoutMilliseconds
    case maxSessionTimeoutMilliseconds
    case fourLetterWords
    case snapshotLogMegabytes
    case residentMegabytes
    case tlsCert
    case tlsKey
    case tlsCa
    case httpsPort
    case httpsClientAuth
    case zookeeperSecurePort
    case zookeeperClientAuth
    case peerTls
    case peerKey
    case peerKeyFile
    case peerKeyVerifyIncoming
    case peerKeyVerifyOutgoing
    case aclEnabled
    case aclDefaultPolicy
    case aclInitialManagementToken
    case aclDefaultToken
    case aclDnsToken
    case validateKeys
    case enableScriptChecks
    case enableLocalScriptChecks
    case superDigest
    case maxClientCnxns
    case juteMaxBuffer
    case httpMaxConnsPerClient
    case httpSocket
    case httpSocketUser
    case httpSocketGroup
    case httpSocketMode
    case httpResponseHeaders
    case allowWriteHttpFrom
    case dnsDomain
    case dnsAltDomain
    case dnsOnlyPassing
    case dnsNodeTtlSeconds
    case dnsServiceTtlSeconds
    case dnsServiceTtls
    case dnsUdpAnswerLimit
    case dnsEnableTruncate
    case dnsAddressLimit
    case dnsRecursors
    case dnsRecursorStrategy
    case dnsRecursorTimeoutMilliseconds
    case dnsNodeMetaTxt
    case dnsDisableCompression
    case dnsMaxStaleSeconds
    case dnsSoaMinTtlSeconds
    case dnsSoaRefreshSeconds
    case dnsSoaRetrySeconds
    case dnsSoaExpireSeconds
    case backupDirectory
    case backupIntervalSeconds
    case backupKeep
    case logLevel
    case logFormat
    case slowOperationMilliseconds
    case traceFile
    case traceOneIn

    package enum Default: Hashable, Sendable {
        case text(String)
        case number(Int)
    }

    /// What the reference says of a setting.
    struct Entry {
        let topic: SettingTopic
        let standard: Default
        let explanation: String
        /// Command lines are visible to every user of the machine.
        let isSecret: Bool
    }

    private var entry: Entry {
        guard let entry = SettingTable.entries[self] else {
            preconditionFailure("\(self) is missing from SettingTable")
        }
        return entry
    }

    /// The default.
    package var standard: Default { entry.standard }
    /// For the help and the reference.
    package var explanation: String { entry.explanation }
    package var isSecret: Bool { entry.isSecret }
    var topic: SettingTopic { entry.topic }

    /// `--data-dir` for `dataDir`.
    package var flag: String {
        "--" + words.joined(separator: "-")
    }

    /// `ROOST_DATA_DIR` for `dataDir`.
    package var variable: String {
        (["ROOST"] + words.map { $0.uppercased() }).joined(separator: "_")
    }

    private var words: [String] {
        var words: [String] = [""]
        for character in rawValue {
            if character.isUppercase { words.append("") }
            words[words.count - 1] += character.lowercased()
        }
        return words
    }
}
