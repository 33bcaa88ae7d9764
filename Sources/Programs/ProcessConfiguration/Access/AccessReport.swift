import Bytes
import ConsulProtocol
import ConsulServer
import IPAddresses
package import LogCommands
import PeerTransport
import Settings
import TransportSecurity
import ZooKeeperProtocol
import ZooKeeperServer

/// Reports who can do what at each listening port. It uses the same tables and rules as the ports.
package struct AccessReport {
    package private(set) var rows: [PortAccess] = []
    private let configuration: ServerConfiguration
    private let acls: ACLMode
    private let authentication: AuthenticationRules

    /// - Parameter cluster: what the cluster enforces; only needed outside a running server.
    package init(_ configuration: ServerConfiguration, cluster: Protection = .open) {
        self.configuration = configuration
        var rules = configuration.authentication.rules
        let mode = configuration.protection.enforced.raised(to: cluster)
        rules.requiredSchemes = mode.zooKeeper.names
        (acls, authentication) = (mode.acls, rules)
        for port in PortAccess.Port.allCases {
            guard let (address, reach) = place(of: port) else { continue }
            for client in clients(of: port) {
                var row = PortAccess(port: port, address: address, client: client, reach: reach)
                if admits(client, at: port) { fill(&row) }
                rows.append(row)
            }
        }
    }

    private var security: SecuritySettings { configuration.security }
    private var settings: ResolvedSettings { configuration.settings }
    private var isAgent: Bool { configuration.role == .agent }

    /// A port's address, and from where it can be reached; nil if the port is closed.
    private func place(of port: PortAccess.Port) -> (address: String, reach: PortRules.Reach)? {
        guard !isAgent || [.http, .https, .socket, .dns].contains(port) else { return nil }
        let all = configuration.clientAddresses
        let (hosts, number): (String, Int?)
        switch port {
        case .socket:
            return configuration.http.socket.map { _ in (settings.text(.httpSocket), .nowhere) }
        case .http: (hosts, number) = (all.http, configuration.httpPort)
        case .https: (hosts, number) = (all.https, security.httpsPort)
        case .dns: (hosts, number) = (all.dns, configuration.dnsPort)
        case .zookeeper: (hosts, number) = (all.zooKeeper, configuration.zooKeeperPort)
        case .secureZooKeeper: (hosts, number) = (all.zooKeeperSecure, security.zooKeeperSecurePort)
        case .admin: (hosts, number) = (all.zooKeeperAdmin, settings.port(.zookeeperAdminPort))
        case .metrics:
            (hosts, number) = (all.zooKeeperMetrics, settings.port(.zookeeperMetricsPort))
        case .agents, .nodes: (hosts, number) = (configuration.peerBind, configuration.ownPeerPort)
        }
        guard let number else { return nil }
        let addresses = hosts.split(separator: ",").map {
            HostPort(host: "\($0)", port: number).text
        }
        return (addresses.joined(separator: ","), PortRules.Reach(hosts: hosts, port: number))
    }

    private func clients(of port: PortAccess.Port) -> [PortAccess.Client] {
        var clients: [PortAccess.Client] = [.stranger]
        if asksForCertificates(at: port) { clients.append(.certificate) }
        if port == .nodes, !security.isPeerPortOpen {
            clients.append(security.peers == .require ? .serverCertificate : .peerKey)
        }
        guard acls != .off, [.http, .https, .socket, .dns, .agents].contains(port),
            clients.contains(where: { admits($0, at: port) })
        else { return clients }
        let hasDefault =
            !settings.text(.aclDefaultToken).isEmpty
            || port == .dns && !settings.text(.aclDnsToken).isEmpty
        return clients + [hasDefault ? .defaultToken : .anonymousToken]
    }

    private func asksForCertificates(at port: PortAccess.Port) -> Bool {
        switch port {
        case .https: security.httpsClients != .anybody
        case .secureZooKeeper: authentication.takesCertificates
        case .zookeeper: security.zooKeeperUnifiedPort != nil && authentication.takesCertificates
        case .agents: configuration.agentRequirement == .certificate
        case .http, .socket, .dns, .admin, .metrics, .nodes: false
        }
    }

    /// Whether the port accepts a connection from this kind of client.
    private func admits(_ client: PortAccess.Client, at port: PortAccess.Port) -> Bool {
        guard client == .stranger else { return true }
        switch port {
        case .http, .socket, .dns, .zookeeper, .admin, .metrics: return true
        case .https: return security.httpsClients != .certified
        case .secureZooKeeper: return security.zooKeeperClients != .certified
        case .nodes: return security.isPeerPortOpen
        case .agents:
            let needed = configuration.agentRequirement
            return needed != nil && needed != .certificate && !security.peerKeys.closesPort
        }
    }

    private func fill(_ row: inout PortAccess) {
        let isCertified = row.client == .certificate
        row.readsStatus = showsStatus(to: row)
        switch row.port {
        case .http, .https, .socket, .agents: fillByEndpoints(&row)
        case .dns: if acls != .deny || row.isByPolicies { row.readable = [.of(.catalog)] }
        case .zookeeper, .secureZooKeeper:
            if admitsToZnodes(isCertified: isCertified) {
                (row.readable, row.changeable) = ([.of(.znodes), .znodeNames], [.of(.znodes)])
                if settings.bool(.reconfigEnabled), settings.bool(.reconfigSkipsAcl) {
                    row.changeable.insert(.of(.members))
                }
            }
            if configuration.zooKeeper.fourLetterWords.contains(where: { $0.row.exposure == .names }
            ) {
                row.readable.insert(.znodeNames)
            }
        case .admin: if admitsToZnodes(isCertified: false) { row.readable = [.znodeNames] }
        case .metrics: break
        case .nodes:
            row.readable = Set(EndpointRow.Subject.allCases.filter(exists).map(PortAccess.Item.of))
            row.readable.subtract([.of(.process), .of(.keyring)])
            row.changeable = row.readable
        }
        guard row.readable.contains(.of(.znodes)) else { return }
        row.readable.remove(.znodeNames)
        row.skipsAccessLists = authentication.skipsAccessLists
    }

    private func showsStatus(to row: PortAccess) -> Bool {
        switch row.port {
        case .http, .https, .socket, .agents:
            let (rules, client) = (configuration.portRules, portClient(of: row))
            return Endpoint.all.contains {
                $0.subject == .status
                    && rules.refusal(of: $0, isChange: false, to: client, hasACLs: acls != .off)
                        == nil
            }
        case .zookeeper, .secureZooKeeper: return !configuration.zooKeeper.fourLetterWords.isEmpty
        case .admin, .metrics, .nodes: return true
        case .dns: return false
        }
    }

    /// Whether a client without credentials is served znodes. Requiring the digest scheme keeps
    /// nobody out, since anybody can make up such an identity.
    private func admitsToZnodes(isCertified: Bool) -> Bool {
        guard isAgent || settings.hasZooKeeperPort,
            isCertified || !configuration.needsZooKeeperCertificate
        else { return false }
        return authentication.requiredSchemes.contains("digest")
            || ClientAuthentication(rules: authentication, subject: isCertified ? "CN=any" : nil)
                .isAdmitted
    }

    private func exists(_ subject: EndpointRow.Subject) -> Bool {
        switch subject {
        case .status: false
        case .tokens: acls != .off
        case .keyring: security.peerKeys.hasKey
        default: true
        }
    }

    // MARK: The HTTP API

    private func fillByEndpoints(_ row: inout PortAccess) {
        let (rules, client) = (configuration.portRules, portClient(of: row))
        for endpoint in Endpoint.all where exists(endpoint.subject) && grants(endpoint, to: row) {
            func isServed(isChange: Bool) -> Bool {
                rules.refusal(of: endpoint, isChange: isChange, to: client, hasACLs: acls != .off)
                    == nil
            }
            let methods = endpoint.methods ?? .get
            if methods.contains(.get), isServed(isChange: false) {
                row.readable.insert(.of(endpoint.subject))
            }
            let needsRule =
                endpoint.subject == .members && client.isKeptFromZnodes && !row.isByPolicies
            if methods != .get, !needsRule, isServed(isChange: true) {
                row.changeable.insert(.of(endpoint.subject))
            }
        }
    }

    private func grants(_ endpoint: Endpoint, to row: PortAccess) -> Bool {
        if row.isByPolicies { return true }
        switch acls {
        case .deny: return false
        case .allow:
            return endpoint.flags.isDisjoint(with: [.acl, .ignoresDefaultPolicy])
                && endpoint.subject != .snapshots
        case .off:
            return endpoint.subject != .znodes
                || admitsToZnodes(isCertified: row.client == .certificate && row.port == .https)
        }
    }

    private func portClient(of row: PortAccess) -> PortRules.Client {
        var client = PortRules.Client()
        let isCertified = row.client != .stranger && asksForCertificates(at: row.port)
        if row.port == .agents {
            (client.peerProof, client.isAgent) = (isCertified ? .certificate : .nothing, true)
        }
        client.isEncrypted = isCertified || row.port == .https
        client.isOnMachine = row.reach < .network
        // The addresses that are reserved for documentation stand for any other machine.
        let hosts = client.isOnMachine ? ["127.0.0.1", "::1"] : ["203.0.113.1", "2001:db8::1"]
        let writers = configuration.http.writers
        client.isWriter =
            writers.isEmpty || row.port == .socket
            || hosts.contains { host in
                writers.contains { $0.contains(IPAddress(ByteString(host))) }
            }
        if Superusers(rules: authentication, superDigest: configuration.zooKeeper.superDigest)
            != nil
        {
            client.znodeRole = .restricted
        }
        return client
    }
}
