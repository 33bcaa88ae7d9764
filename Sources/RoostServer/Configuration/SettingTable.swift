/// Default and meaning of every setting, by topic, in the order of the reference.
enum SettingTable {
    static let entries: [Setting: Setting.Entry] = {
        var entries: [Setting: Setting.Entry] = [:]
        for (topic, rows) in rows {
            for (setting, standard, explanation) in rows {
                entries[setting] = Setting.Entry(
                    topic: topic,
                    standard: standard,
                    explanation: explanation,
                    isSecret: secrets.contains(setting)
                )
            }
        }
        return entries
    }()

    private typealias Row = (Setting, Setting.Default, String)

    private static let secrets: Set<Setting> = [
        .aclInitialManagementToken, .aclDefaultToken, .superDigest, .aclDnsToken, .peerKey,
    ]

    private static let rows: [(SettingTopic, [Row])] = [
        (.node, node), (.clients, clients), (.sessions, sessions), (.dns, dns),
        (.security, security), (.access, access), (.storage, storage), (.backup, backup),
        (.logs, logs),
    ]

    private static let node: [Row] = [
        (.name, .text(""), "Node name, unique in the cluster; empty: the host name."),
        (.bind, .text("127.0.0.1"), "Address to listen on."),
        (.peerPort, .number(8300), "Port for the other nodes; 0: any free port."),
        (.cluster, .text(""), "Initial voters, name=HOST:PORT,...; empty: single node."),
        (.join, .text(""), "HOST:PORT of any member of the cluster to join."),
        (
            .retryJoin, .text(""),
            "HOST:PORT of servers, comma-separated, to find the cluster or its other first voters."
        ),
        (
            .bootstrapExpect, .number(0),
            "How many servers form a new cluster; 0: none, 1: this one alone."
        ),
        (
            .advertise, .text(""),
            "Host name or address that other nodes use for this one; empty: from --bind."
        ),
        (.datacenter, .text("dc1"), "Datacenter name."),
        (
            .holdLevel, .text("false"),
            "true: only roost raft level --raise raises the cluster's level; see Deploying.md."
        ),
        (
            .firstIndex, .number(1),
            "First index of a new cluster, above a ZooKeeper ensemble's zxids; see Migrating.md."
        ),
    ]

    private static let clients: [Row] = [
        (.clientBind, .text(""), "Address of the clients' ports; empty: as --bind."),
        (.httpBind, .text(""), "Address of the HTTP port; empty: as --client-bind."),
        (.zookeeperPort, .number(2181), "ZooKeeper client port; 0: any free port, -1: off."),
        (.httpPort, .number(8500), "Consul HTTP API port; 0: any free port, -1: off."),
        (.eventLoops, .number(0), "Threads that serve clients; 0: one per processor, at most 4."),
        (
            .pollMicroseconds, .number(500),
            "How long a thread polls before it sleeps, while requests come closely; 0: never."
        ),
        (
            .fourLetterWords, .text("srvr"),
            "Allowed ZooKeeper four-letter words, comma-separated; *: all."
        ),
        (
            .maxClientCnxns, .number(60),
            "Maximum ZooKeeper connections per client address; 0: no limit."
        ),
        (
            .juteMaxBuffer, .number(1_048_575),
            "Maximum ZooKeeper request in bytes (jute.maxbuffer); above 2 MB no node may run 0.5.0."
        ),
        (
            .httpMaxConnsPerClient, .number(200),
            "Maximum HTTP connections per client address; 0: no limit."
        ),
        (.httpSocket, .text(""), "Unix socket for the Consul HTTP API, unix:///PATH; empty: none."),
        (
            .httpSocketUser, .text(""),
            "Owner of the HTTP socket, name or number; empty: the server's."
        ),
        (
            .httpSocketGroup, .text(""),
            "Group of the HTTP socket, name or number; empty: the server's."
        ),
        (.httpSocketMode, .text("600"), "Permissions of the HTTP socket."),
        (
            .httpResponseHeaders, .text(""),
            "Headers of every HTTP response, NAME: VALUE, one a line."
        ),
        (
            .allowWriteHttpFrom, .text(""),
            "Networks that may write by HTTP, such as 10.0.0.0/8, comma-separated; empty: all."
        ),
    ]

    private static let sessions: [Row] = [
        (
            .tickMilliseconds, .number(2000),
            "ZooKeeper tickTime; sets the default session timeouts."
        ),
        (
            .minSessionTimeoutMilliseconds, .number(0),
            "Minimum ZooKeeper session timeout; 0: 2 ticks."
        ),
        (
            .maxSessionTimeoutMilliseconds, .number(0),
            "Maximum ZooKeeper session timeout; 0: 20 ticks."
        ),
    ]

    private static let dns: [Row] = [
        (.dnsBind, .text(""), "Address of the DNS port; empty: as --client-bind."),
        (.dnsPort, .number(8600), "Consul DNS port, UDP and TCP; 0: any free port, -1: off."),
        (.dnsDomain, .text("consul"), "DNS domain to answer for."),
        (.dnsAltDomain, .text(""), "Second DNS domain to answer for; empty: none."),
        (.dnsOnlyPassing, .text("false"), "true: also omit instances with warning checks."),
        (.dnsNodeTtlSeconds, .number(0), "TTL of DNS node records."),
        (.dnsServiceTtlSeconds, .number(0), "TTL of DNS service records."),
        (
            .dnsServiceTtls, .text(""),
            "TTL of some services, NAME=SECONDS,...; a NAME may end in * as a prefix."
        ),
        (
            .dnsUdpAnswerLimit, .number(3),
            "Maximum records in a UDP response to a client without EDNS."
        ),
        (.dnsEnableTruncate, .text("false"), "true: set the TC flag on truncated UDP responses."),
        (.dnsAddressLimit, .number(0), "Maximum addresses in a response; 0: no limit."),
        (
            .dnsRecursors, .text(""),
            "DNS servers for other names, IP or IP:PORT, comma-separated; empty: refuse them."
        ),
        (.dnsRecursorStrategy, .text("sequential"), "Order of recursors: sequential or random."),
        (.dnsRecursorTimeoutMilliseconds, .number(2000), "Time to wait for each recursor."),
        (
            .dnsNodeMetaTxt, .text("true"),
            "false: node metadata only in responses to TXT and ANY queries."
        ),
        (.dnsDisableCompression, .text("false"), "true: write names in DNS responses in full."),
        (
            .dnsMaxStaleSeconds, .number(0),
            "Answer SERVFAIL once no leader was heard for this long; 0: never."
        ),
        (.dnsSoaMinTtlSeconds, .number(0), "How long caches may keep that a name does not exist."),
        (.dnsSoaRefreshSeconds, .number(3600), "Refresh time of the SOA record."),
        (.dnsSoaRetrySeconds, .number(600), "Retry time of the SOA record."),
        (.dnsSoaExpireSeconds, .number(86400), "Expiry time of the SOA record."),
    ]

    private static let security: [Row] = [
        (.httpsBind, .text(""), "Address of the HTTPS port; empty: as --client-bind."),
        (.tlsCert, .text(""), "This node's certificate and intermediates (PEM)."),
        (.tlsKey, .text(""), "Private key of the certificate (PEM)."),
        (.tlsCa, .text(""), "CA certificates for verifying peers and clients (PEM)."),
        (
            .httpsPort, .number(-1),
            "Consul HTTP API port with TLS, usually 8501; 0: any free port, -1: off."
        ),
        (.httpsClientAuth, .text("none"), "Client certificates on the HTTPS port: none or need."),
        (
            .zookeeperSecurePort, .number(-1),
            "ZooKeeper client port with TLS, usually 2281; 0: any free port, -1: off."
        ),
        (
            .zookeeperClientAuth, .text("need"),
            "Client certificates on the secure ZooKeeper port: none or need."
        ),
        (.peerTls, .text("off"), "Mutual TLS between nodes: off, accept, dial or require."),
        (
            .peerKey, .text(""),
            "Secret that nodes must prove to each other, in base64; several: comma-separated."
        ),
        (.peerKeyFile, .text(""), "File with such keys, one a line; wins over --peer-key."),
        (.peerKeyVerifyIncoming, .text("true"), "false: also accept nodes that lack the key."),
        (.peerKeyVerifyOutgoing, .text("true"), "false: also connect to nodes that lack the key."),
    ]

    private static let access: [Row] = [
        (.aclEnabled, .text("false"), "true: HTTP requests need ACL tokens; see Tokens.md."),
        (.aclDefaultPolicy, .text("allow"), "allow or deny requests without a token or policy."),
        (
            .aclInitialManagementToken, .text(""),
            "Secret of a management token to create at startup."
        ),
        (.aclDefaultToken, .text(""), "Token secret for HTTP requests that send none."),
        (.aclDnsToken, .text(""), "Token secret for DNS queries; empty: --acl-default-token."),
        (.superDigest, .text(""), "ZooKeeper superuser, super:HASH; empty: none."),
        (
            .validateKeys, .text("false"),
            "true: refuse keys with a .. segment or a space at either end, as Consul 1.22 does."
        ),
        (
            .enableScriptChecks, .text("false"),
            "true: run checks that are commands, also those registered over HTTP."
        ),
        (
            .enableLocalScriptChecks, .text("false"),
            "true: run checks that are commands if a configuration file has them."
        ),
    ]

    private static let storage: [Row] = [
        (.dataDir, .text("./roost-data"), "Directory for the log, state and snapshots."),
        (.snapshotLogMegabytes, .number(64), "Minimum log growth before a new snapshot."),
        (.residentMegabytes, .number(0), "Limit for resident mapped data in MiB; 0: no limit."),
    ]

    private static let backup: [Row] = [
        (.backupDirectory, .text(""), "Directory for scheduled backups; empty: off."),
        (.backupIntervalSeconds, .number(86_400), "Time between scheduled backups."),
        (.backupKeep, .number(7), "Number of this node's backups to keep."),
    ]

    private static let logs: [Row] = [
        (.logLevel, .text("info"), "trace, debug, info, notice, warning, error or critical."),
        (.logFormat, .text("text"), "text or json."),
        (
            .slowOperationMilliseconds, .number(1000),
            "Log requests that take at least this long; 0: off."
        ),
        (.traceFile, .text(""), "File for trace spans (OTLP JSON lines); empty: off."),
        (.traceOneIn, .number(0), "Trace one in N requests that have no traceparent; 0: off."),
    ]
}
