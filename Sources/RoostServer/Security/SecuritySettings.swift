package import PeerTransport
import Settings
package import TransportSecurity

/// Checked settings of TLS.
package struct SecuritySettings: Sendable {
    /// Nil if no port uses TLS.
    package var files: CredentialFiles?
    /// Nil if the port is off.
    package var httpsPort: Int?
    package var zooKeeperSecurePort: Int?
    package var httpsClients: TLSPortPolicy.Clients
    package var zooKeeperClients: TLSPortPolicy.Clients
    package var peers: PeerSecurity.Mode
    var peerKeys: PeerKeySettings

    init(reading settings: ResolvedSettings) throws(ConfigurationError) {
        httpsPort = settings.port(.httpsPort)
        zooKeeperSecurePort = settings.port(.zookeeperSecurePort)
        httpsClients = settings.text(.httpsClientAuth) == "need" ? .certified : .anybody
        zooKeeperClients = settings.text(.zookeeperClientAuth) == "need" ? .certified : .anybody
        let mode = settings.text(.peerTls)
        guard let peers = PeerSecurity.Mode(rawValue: mode) else {
            throw .value(.peerTls, mode, wanted: "off, accept, dial or require")
        }
        self.peers = peers
        peerKeys = try PeerKeySettings(reading: settings)
        files = try Self.files(settings)
        try check()
    }

    var encryptsPeers: Bool { peers != .off || peerKeys.hasKey }
    /// Whether a connection to the peer port needs neither certificate nor key.
    var isPeerPortOpen: Bool { peers != .require && !peerKeys.closesPort }

    private static func files(
        _ settings: ResolvedSettings
    ) throws(ConfigurationError) -> CredentialFiles? {
        let certificate = settings.text(.tlsCert)
        let key = settings.text(.tlsKey)
        let authority = settings.text(.tlsCa)
        if certificate.isEmpty, key.isEmpty, authority.isEmpty { return nil }
        if certificate.isEmpty { throw .value(.tlsCert, "", wanted: "a certificate file") }
        if key.isEmpty { throw .value(.tlsKey, "", wanted: "the certificate's key file") }
        return CredentialFiles(
            certificate: certificate,
            key: key,
            authority: authority.isEmpty ? nil : authority
        )
    }

    private func check() throws(ConfigurationError) {
        let isOn = httpsPort != nil || zooKeeperSecurePort != nil || peers != .off
        guard isOn else { return }
        guard let files else {
            throw .value(.tlsCert, "", wanted: "a certificate file, because TLS is on")
        }
        let needsAuthority =
            peers != .off || httpsPort != nil && httpsClients == .certified
            || zooKeeperSecurePort != nil && zooKeeperClients == .certified
        guard !needsAuthority || files.authority != nil else {
            throw .value(
                .tlsCa,
                "",
                wanted: "the CA that signs client and peer certificates, or "
                    + "\(Setting.zookeeperClientAuth.flag) none"
            )
        }
    }
}
