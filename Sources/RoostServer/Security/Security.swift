import ConsulProtocol
import Disk
import Logging
import NIOCore
import PeerTransport
import TransportSecurity

/// TLS of all ports of a node.
struct Security: Sendable {
    let peers: PeerSecurity
    /// Nil if the port is off.
    let https: TLSPortPolicy?
    let zooKeeper: TLSPortPolicy?
    /// Reloads the certificate files.
    let credentialStore: CredentialStore?
    let peerKeys: PeerKeyReload

    /// The text of Go's server, and so Consul's.
    private static let notHTTPS =
        "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n"

    static func open(
        _ configuration: ServerConfiguration,
        registry: MetricsRegistry,
        logger: Logger
    ) async throws(StartupError) -> Security {
        let settings = configuration.security
        let role = ClusterRole(datacenter: configuration.datacenter)
        let figures = SecurityMetrics(registry)
        let keyring = PeerKeyring(logger: logger)
        let credentialStore: CredentialStore?
        do throws(CredentialError) {
            try keyring.use(settings.peerKeys.policy())
            credentialStore = try await openCredentials(settings, role, figures, logger)
        } catch { throw .tls(error) }
        if credentialStore != nil, !settings.encryptsPeers, configuration.isOneOfSeveral {
            logger.warning("peer traffic is not encrypted; set --peer-tls")
        }
        func port(
            _ number: Int?,
            _ name: String,
            _ label: String,
            _ clients: TLSPortPolicy.Clients,
            _ response: String
        ) -> TLSPortPolicy? {
            guard number != nil else { return nil }
            return TLSPortPolicy(
                name,
                credentialStore,
                clients: clients,
                plain: .refused(response: response),
                logger: logger,
                count: figures.counting(label)
            )
        }
        return Security(
            peers: PeerSecurity(
                settings.peers,
                role,
                credentialStore,
                keyring,
                logger: logger,
                count: figures.counting("peer", isOn: settings.encryptsPeers)
            ),
            https: port(
                settings.httpsPort,
                "the HTTPS port",
                "https",
                settings.httpsClients,
                configuration.access.http.responseHeaders.added(to: notHTTPS)
            ),
            zooKeeper: port(
                settings.zooKeeperSecurePort,
                "the secure ZooKeeper port",
                "zookeeper",
                settings.zooKeeperClients,
                ""
            ),
            credentialStore: credentialStore,
            peerKeys: PeerKeyReload(keyring: keyring, sources: configuration.sources)
        )
    }

    private static func openCredentials(
        _ settings: SecuritySettings,
        _ role: ClusterRole,
        _ figures: SecurityMetrics,
        _ logger: Logger
    ) async throws(CredentialError) -> CredentialStore? {
        guard let files = settings.files else { return nil }
        return try await CredentialStore.open(
            files,
            role: settings.peers == .off ? nil : role,
            wallSeconds: { HostClock.wall() / 1_000 },
            logger: logger
        ) { figures.read($0) }
    }

    /// Warns if other users can read the data directory. Its files are private in any case.
    static func checkPrivacy(of directory: String, logger: Logger) {
        // Whoever uses the directory reports its errors.
        guard let status = try? FileSystem.status(directory), status.isOpenToOthers else { return }
        logger.warning(
            "data directory is readable by other users; run chmod 700",
            metadata: ["directory": "\(directory)"]
        )
    }
}
