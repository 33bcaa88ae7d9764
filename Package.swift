// swift-tools-version: 6.2
import Foundation
import PackageDescription

/// The Swift targets of each group, with the modules that they import. The lowest group is first,
/// and no module imports one of a later group.
///
/// A module lies in `Sources/GROUP`, or in `Tools`. `NameTests` lies in `Tests/GROUP`, and may
/// also import `Name` and all that `Name` imports. Names that begin with `roost` are programs.
let groups: KeyValuePairs<String, KeyValuePairs<String, String>> = [
    "Base": [
        "Audit": "SafeText",
        "ByteStreams": "CZlib Disk",
        "Bytes": "",
        "Console": "CSpawn Disk",
        "Daemon": "Bytes Console Disk Logging ServerMetrics",
        "Disk": "CFileSystem",
        "HCL": "",
        "SafeText": "",
        "ServerMetrics": "",
        "Settings": "",
        "AuditTests": "Bytes ConsulAudit ConsulProtocol",
        "DaemonTests": "",
        "ServerMetricsTests": "",
    ],
    "Consensus": [
        "LMDB": "Bytes CLMDB",
        "Raft": "",
        "RaftStore": "Bytes Crypto Disk LMDB Raft ServerMetrics",
        "LMDBTests": "Disk",
        "RaftStoreTests": "DiskRecorder SeededRandom",
        "RaftTests": "SeededRandom",
    ],
    "State": [
        "ChangeRecords": "Bytes Commands",
        "Commands": "Bytes ConsulACL Crypto",
        "ConsulACL": "Bytes",
        "HistoryStore": "Bytes ChangeRecords Disk",
        "StateMachine": "Bytes ChangeRecords Commands ConsulACL Crypto DNSProtocol LMDB",
        "Watches": "Bytes Commands",
        "ChangeRecordsTests": "SeededRandom",
        "CommandsTests": "",
        "ConsulACLTests": "PolicyLanguage SeededRandom",
        "HistoryStoreTests": "Commands SeededRandom",
        "StateMachineTests": "SeededRandom",
        "WatchesTests": "",
    ],
    "Network": [
        "AcceptControl": "Disk Logging NIOCore NIOPosix",
        "ClientPorts": "Bytes Console Logging NIOCore NIOPosix",
        "Multiplexing": "NIOCore NIOHTTP2",
        "TransportSecurity": """
        Bytes Crypto Disk Logging NIOCore NIOSSL NIOTLS ServerMetrics SwiftASN1 X509
        """,
        "UnixSockets": "NIOCore NIOPosix",
        "AcceptControlTests": "NIOEmbedded",
        "ClientPortsTests": "",
        "TransportSecurityTests": "NIOEmbedded",
    ],
    "Cluster": [
        "ClusterMembers": """
        Bytes Commands ConsulProtocol Disk HistoryStore Logging Membership NIOCore PeerProtocol
        PeerTransport Raft RaftStore Replica StateMachine Watches
        """,
        "ClusterOverview": "Bytes ConsulProtocol",
        "KeyRotation": "ConsulProtocol Disk Logging TransportSecurity",
        "Membership": "Bytes Commands PeerProtocol Raft StateMachine",
        "PeerProtocol": "Bytes Commands HistoryStore Raft Replica StateMachine",
        "PeerTransport": """
        AcceptControl Bytes ClientPorts Commands Console Disk HistoryStore Logging Membership
        NIOConcurrencyHelpers NIOCore NIOPosix NIOSSL NIOTLS PeerProtocol Raft RaftStore Replica
        TransportSecurity
        """,
        "Replica": """
        Bytes Commands DequeModule HeapModule HistoryStore LMDB Raft RaftStore ServerMetrics
        StateMachine Watches
        """,
        "RequestTracing": """
        Bytes ConsulProtocol Disk Logging Replica SafeText ServerMetrics Tracing
        """,
        "VirtualReplica": """
        Commands HistoryStore LMDB NIOCore NIOEmbedded Raft Replica StateMachine Watches
        """,
        "ClusterMembersTests": "NIOPosix VirtualReplica",
        "ClusterOverviewTests": "",
        "KeyRotationTests": "SeededRandom",
        "MembershipTests": "SeededRandom",
        "PeerProtocolTests": "",
        "PeerTransportTests": "LMDB NIOEmbedded StateMachine",
        "ReplicaTests": "SeededRandom Simulation VirtualReplica",
        "RequestTracingTests": "InMemoryLogging InMemoryTracing",
    ],
    "ZooKeeper": [
        "GSSAPI": "CGSSAPI ZooKeeperAuth",
        "ZnodeAccess": "Bytes Commands Crypto ZooKeeperAuth ZooKeeperProtocol",
        "ZooKeeperAdmin": """
        Bytes Commands NIOCore NIOHTTP1 ServerMetrics StateMachine ZnodeAccess ZooKeeperProtocol
        """,
        "ZooKeeperAuth": "Crypto HCL",
        "ZooKeeperConfiguration": "Bytes Commands HCL Settings ZooKeeperAuth",
        "ZooKeeperProtocol": "Bytes Commands ServerMetrics",
        "ZooKeeperServer": """
        Audit Bytes CNIOLinux Commands DequeModule LMDB Logging NIOCore Raft Replica ServerMetrics
        StateMachine Watches ZnodeAccess ZooKeeperProtocol
        """,
        "ZooKeeperAuthTests": "GSSAPI",
        "ZooKeeperConfigurationTests": "",
        "ZooKeeperProtocolTests": "",
        "ZooKeeperServerTests": "NIOEmbedded VirtualReplica",
    ],
    "Consul": [
        "AgentAPI": "Bytes Commands ConsulACL ConsulProtocol SafeText ServerMetrics",
        "ConsulAudit": "Audit Bytes Commands ConsulProtocol",
        "ConsulConfiguration": "Bytes Commands ConsulProtocol DNSProtocol Disk HCL Settings",
        "ConsulProtocol": "Bytes Commands ConsulACL ServerMetrics",
        "ConsulServer": """
        AgentAPI Audit Bytes ChangeRecords ClusterOverview Commands ConsulACL ConsulAudit
        ConsulProtocol Crypto DNSProtocol DequeModule Discovery HistoryStore Logging LoginRules
        Multiplexing NIOCore NIOHPACK NIOHTTP2 PolicyLanguage Replica ServerMetrics StateMachine
        Watches WebConsole ZnodeAccess
        """,
        "DNSProtocol": "Bytes",
        "DNSServer": """
        Bytes Commands Console ConsulACL ConsulProtocol DNSProtocol DequeModule Discovery Disk
        Logging NIOCore NIOPosix Replica ServerMetrics StateMachine Watches
        """,
        "Discovery": "Bytes Commands ConsulACL ConsulProtocol DNSProtocol StateMachine",
        "HealthChecks": """
        Bytes Commands Console ConsulProtocol DequeModule Disk Logging NIOCore NIOHPACK NIOHTTP2
        NIOPosix NIOSSL NIOTLS TransportSecurity
        """,
        "LoginProviders": """
        AsyncHTTPClient Bytes Commands ConsulProtocol JWTKit LoginRules NIOCore NIOHTTP1 NIOSSL
        """,
        "LoginRules": "Bytes Commands ConsulACL ConsulProtocol",
        "PolicyLanguage": "Bytes ConsulACL HCL",
        "WatchHandlers": """
        AgentAPI Bytes Console ConsulConfiguration ConsulProtocol HealthChecks Logging NIOCore
        NIOPosix
        """,
        "WebConsole": "Bytes CWebConsole Commands ConsulProtocol",
        "ConsulConfigurationTests": "SeededRandom",
        "ConsulProtocolTests": "SeededRandom",
        "ConsulServerTests": "NIOEmbedded Raft SeededRandom VirtualReplica",
        "DNSProtocolTests": "",
        "DNSServerTests": "NIOEmbedded VirtualReplica",
        "HealthChecksTests": "Crypto SeededRandom SwiftASN1 X509",
        "LoginRulesTests": "",
        "WebConsoleTests": "",
    ],
    "Agent": [
        "AgentState": "Bytes Commands ConsulProtocol",
        "LocalAgent": """
        AcceptControl AgentAPI AgentState Audit Bytes ClientPorts ClusterOverview Commands Console
        ConsulACL ConsulAudit ConsulConfiguration ConsulProtocol DNSProtocol DNSServer Daemon Disk
        HealthChecks KeyRotation Logging Multiplexing NIOCore NIOHPACK NIOHTTP2 NIOPosix NIOSSL
        NIOTLS ServerMetrics TransportSecurity UnixSockets WatchHandlers WebConsole
        """,
        "AgentStateTests": "SeededRandom",
        "LocalAgentTests": "HCL NIOEmbedded",
    ],
    "Migration": [
        "Backup": "Bytes ConsulProtocol Crypto Disk LMDB Raft RaftStore StateMachine",
        "ConsulSnapshot": "Backup ByteStreams Bytes Commands ConsulProtocol Crypto",
        "Import": """
        Backup ByteStreams Bytes Commands ConsulACL ConsulProtocol ConsulSnapshot Crypto Disk HCL
        HeapModule LMDB LoginRules PolicyLanguage Raft RaftStore StateMachine ZooKeeperFiles
        ZooKeeperProtocol
        """,
        "ZooKeeperFiles": "ByteStreams Bytes Commands ZooKeeperProtocol",
        "BackupTests": "",
        "ImportTests": "SeededRandom",
    ],
    "Programs": [
        "ClientFormats": "Bytes ConsulProtocol",
        "NodeMetrics": """
        AgentAPI ClusterOverview Commands ConsulServer CoreMetrics DNSServer Disk HistoryStore
        Logging Raft RaftStore Replica RequestTracing ServerMetrics ServiceLifecycle StateMachine
        ZooKeeperProtocol ZooKeeperServer
        """,
        "RoostServer": """
        AcceptControl AgentAPI AgentState Audit Backup ByteStreams Bytes ClientPorts ClusterMembers
        ClusterOverview Commands Console ConsulACL ConsulConfiguration ConsulProtocol ConsulServer
        CoreMetrics Crypto DNSProtocol DNSServer Daemon Discovery Disk GSSAPI HCL HealthChecks
        HistoryStore Import KeyRotation LMDB Logging LoginProviders Membership NIOConcurrencyHelpers
        NIOCore NIOPosix NodeMetrics PeerProtocol PeerTransport Raft RaftStore Replica
        RequestTracing SafeText ServerMetrics ServiceLifecycle Settings StateMachine Tracing
        TransportSecurity UnixSockets WatchHandlers Watches WebConsole ZnodeAccess ZooKeeperAdmin
        ZooKeeperAuth ZooKeeperConfiguration ZooKeeperProtocol ZooKeeperServer
        """,
        "roost": """
        AgentState ArgumentParser AsyncHTTPClient Audit Backup ByteStreams Bytes ClientFormats
        Commands Console ConsulACL ConsulConfiguration ConsulProtocol CoreMetrics Crypto Disk HCL
        Import LocalAgent Logging NIOCore NIOHTTP1 NIOPosix NIOSSL NodeMetrics Raft RaftStore
        RequestTracing RoostServer SafeText Settings SwiftASN1 TransportSecurity X509 ZooKeeperFiles
        ZooKeeperProtocol
        """,
        "ClientFormatsTests": "",
        "CommandLineTests": "",
        "NodeMetricsTests": "",
        "RoostServerTests": "VirtualReplica",
    ],
    "Tools": [
        "FuzzEntry": """
        Backup ByteStreams Bytes ChangeRecords ClientFormats Commands ConsulACL ConsulConfiguration
        ConsulProtocol ConsulSnapshot DNSProtocol Disk HCL HealthChecks HistoryStore Import
        LocalAgent LoginRules Membership NIOCore PeerProtocol PolicyLanguage RaftStore Settings
        StateMachine ZooKeeperAuth ZooKeeperConfiguration ZooKeeperFiles ZooKeeperProtocol
        """,
        "SeededRandom": "",
        "Simulation": """
        AgentState Bytes ChangeRecords Commands ConsulProtocol ConsulServer Disk HeapModule
        HistoryStore LMDB Logging Membership NIOCore NIOEmbedded PeerProtocol Raft RaftStore Replica
        SeededRandom StateMachine Watches ZooKeeperProtocol ZooKeeperServer
        """,
        "roost-bench": "ArgumentParser Bytes ConsulProtocol Disk NIOCore NIOPosix",
        "roost-churn": "ArgumentParser Disk Raft RaftStore SeededRandom",
        "roost-fill": "ArgumentParser Bytes Commands Disk Raft RaftStore SeededRandom StateMachine",
        "roost-log": """
        ArgumentParser Backup Bytes Commands ConsulProtocol Disk HistoryStore LMDB Raft RaftStore
        SafeText StateMachine
        """,
        "roost-sim": "ArgumentParser Disk Simulation",
        "FuzzReplayTests": "FuzzEntry",
        "InspectorTests": "SeededRandom",
        "SimulationTests": "",
        "TidyTests": "",
    ],
]

/// Tests that are not named after their subject.
let testedPrograms = ["CommandLineTests": "roost", "InspectorTests": "roost-log"]

/// Modules that only tests and fuzz targets use.
let otherFolders = ["VirtualReplica": "Tests/Cluster/VirtualReplica", "FuzzEntry": "Fuzz/Entry"]

/// Folders of recorded responses and transcripts, which tests read from the source tree.
let fixtures = ["RaftTests": ["Transcripts"], "ZooKeeperConfigurationTests": ["Recorded"]]

/// Each lies in `Fuzz`, and calls its function in `FuzzEntry`.
let fuzzers = """
    ChangeRecord CheckResponse ClientText ConsulConfigurationText ConsulState DNSMessage HTTPBody
    HTTPRequest HistoryFile LogRecord LoginText PeerFrame PolicyText QueryText SASLText Snapshot
    ZooCfgText ZooKeeperFile ZooKeeperFrame
    """

let cTargets: [Target] = [
    .systemLibrary(
        name: "CLMDB",
        path: "Sources/Consensus/CLMDB",
        pkgConfig: "lmdb",
        providers: [.apt(["liblmdb-dev"])]
    ),
    .systemLibrary(name: "CZlib", path: "Sources/Base/CZlib", providers: [.apt(["zlib1g-dev"])]),
    // glibc's, for children that inherit no sockets, and malloc's arenas.
    .systemLibrary(name: "CSpawn", path: "Sources/Base/CSpawn"),
    // Linux', for the kind of a file system and the blocks of a file.
    .systemLibrary(name: "CFileSystem", path: "Sources/Base/CFileSystem"),
    // Types of the Kerberos library, which is loaded at run time.
    .systemLibrary(name: "CGSSAPI", path: "Sources/ZooKeeper/CGSSAPI"),
    // The console's files, embedded by the C compiler.
    .target(
        name: "CWebConsole",
        path: "Sources/Consul/CWebConsole",
        exclude: ["files", "openapi.json"]
    ),
    // Replaces libc's file calls in the test process, to record what would reach the disk.
    .target(name: "DiskRecorder", path: "Tests/Consensus/DiskRecorder"),
]

/// Exact versions: a fresh clone builds what was tested, and a newer release comes by a commit.
let libraries: [(repository: String, version: Version, modules: String)] = [
    // Command lines with generated help, for `roost` and the tools.
    ("apple/swift-argument-parser", "1.8.2", "ArgumentParser"),
    // Rings of pending requests that reuse their storage, and the simulator's schedule.
    ("apple/swift-collections", "1.6.0", "DequeModule HeapModule"),
    // Reads certificates, and writes those that `roost tls` makes; ASN.1 is their notation.
    ("apple/swift-certificates", "1.21.1", "X509"),
    ("apple/swift-asn1", "1.7.4", "SwiftASN1"),
    // SHA-256 of snapshots and long keys, SHA-1 of ZooKeeper's digest scheme.
    ("apple/swift-crypto", "4.5.2", "Crypto"),
    // Spans of traced requests, by the interface that tracing backends have.
    ("apple/swift-distributed-tracing", "1.7.3", "Tracing InMemoryTracing"),
    // Structured logs with levels.
    ("apple/swift-log", "1.16.2", "Logging InMemoryLogging"),
    // The interface by which rare figures (snapshots) and those of libraries reach
    // /v1/agent/metrics. Its backend is our own (MetricsRegistry): the figures of hot paths are
    // collected when asked, and swift-prometheus would have to be told each of them anew.
    ("apple/swift-metrics", "2.13.0", "CoreMetrics"),
    // Event loops and sockets below every front end.
    (
        "apple/swift-nio", "2.101.2",
        "NIOConcurrencyHelpers NIOCore NIOEmbedded NIOHTTP1 NIOPosix NIOTLS"
    ),
    // HTTP/2 between agents and servers, and for health checks by PING and gRPC.
    ("apple/swift-nio-http2", "1.46.0", "NIOHPACK NIOHTTP2"),
    // TLS of every port: BoringSSL as a channel handler.
    ("apple/swift-nio-ssl", "2.37.6", "NIOSSL"),
    // The HTTP client of `roost`'s own commands, and of logins.
    ("swift-server/async-http-client", "1.37.0", "AsyncHTTPClient"),
    // Services that stop in the opposite order of their start, when one of them is told to.
    ("swift-server/swift-service-lifecycle", "2.13.0", "ServiceLifecycle"),
    // Public keys and signatures of the JWTs that clients log in with.
    ("vapor/jwt-kit", "5.7.1", "JWTKit"),
]

let environment = ProcessInfo.processInfo.environment

/// Set by Tools/test: there warnings are errors, and a compiler that warns of more than the last
/// one breaks no newcomer's build. Who builds by hand between two tests exports it, or builds
/// twice.
let isTested = environment["ROOST_TEST"] != nil

// The strictest settings the toolchain has.
let language: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    .enableExperimentalFeature("Lifetimes"),
    .strictMemorySafety(),
]

/// Tools/develop/swift builds without debug information, and sets this variable: Roost's own code
/// keeps files and lines for backtraces. `-Xfrontend`, because `-gnone` follows a target's flags.
let lineTables: [SwiftSetting] =
    environment["BUILD_LINE_TABLES"] == nil
    ? [] : [.unsafeFlags(["-Xfrontend", "-gline-tables-only"])]

/// Tools/develop/swift builds without an index, but SwiftPM needs one of the test targets.
let testIndex: [SwiftSetting] =
    environment["BUILD_TEST_INDEX"].map {
        [.unsafeFlags(["-index-store-path", $0, "-index-ignore-system-modules"])]
    } ?? []

let strict = language + lineTables + (isTested ? [.treatAllWarnings(as: .error)] : [])

func words(_ text: String) -> [String] {
    text.split(whereSeparator: \.isWhitespace).map(String.init)
}

func dependency(_ module: String) -> Target.Dependency {
    guard let library = libraries.first(where: { words($0.modules).contains(module) }) else {
        return .target(name: module)
    }
    return .product(name: module, package: URL(filePath: library.repository).lastPathComponent)
}

func configured(_ target: Target, path: String, imports: [String]) -> Target {
    target.path = path
    target.dependencies = imports.map(dependency)
    target.exclude = fixtures[target.name] ?? []
    target.swiftSettings = target.isTest ? strict + testIndex : strict
    if target.name == "roost" {
        // Swift's runtime within the binary, as in the packages: it is called without a detour,
        // which saves 7 % of the server's processor time for an HTTP read.
        let flags = ["-static-stdlib"]
        target.swiftSettings?.append(.unsafeFlags(flags, .when(configuration: .release)))
        target.linkerSettings = [.unsafeFlags(flags, .when(configuration: .release))]
    }
    return target
}

let swiftTargets = groups.flatMap { group, targets in
    targets.map { name, imports in
        if name.hasSuffix("Tests") {
            let subject = testedPrograms[name] ?? String(name.dropLast("Tests".count))
            let inherited = targets.filter { $0.key == subject }.flatMap { [$0] + words($1) }
            return configured(
                .testTarget(name: name),
                path: "Tests/\(group)/\(name)",
                imports: inherited + words(imports)
            )
        }
        let parent = group == "Tools" ? group : "Sources/\(group)"
        return configured(
            name.hasPrefix("roost") ? .executableTarget(name: name) : .target(name: name),
            path: otherFolders[name] ?? "\(parent)/\(name)",
            imports: words(imports)
        )
    }
}

/// Tools/develop/fuzz links the fuzz targets with libFuzzer, whose main they have; Tools/test
/// compiles them.
let isFuzzed = environment["ROOST_FUZZ"] != nil
let fuzzTargets = words(isFuzzed || isTested ? fuzzers : "").map { name in
    configured(
        isFuzzed ? .executableTarget(name: "Fuzz\(name)") : .target(name: "Fuzz\(name)"),
        path: "Fuzz/\(name)",
        imports: ["FuzzEntry"]
    )
}

let package = Package(
    name: "roost",
    products: swiftTargets.filter { $0.type == .executable }.map {
        .executable(name: $0.name, targets: [$0.name])
    },
    dependencies: libraries.map {
        .package(url: "https://github.com/\($0.repository).git", exact: $0.version)
    },
    targets: cTargets + swiftTargets + fuzzTargets
)
