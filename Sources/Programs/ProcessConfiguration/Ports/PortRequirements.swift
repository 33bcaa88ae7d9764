import ConsulServer
import IPAddresses
import LogCommands
import PeerTransport
package import Settings
package import TransportSecurity
import ZooKeeperProtocol
import ZooKeeperServer

extension ServerConfiguration {
    /// What an agent must show at the peer port; nil if the port serves no agents.
    package var agentRequirement: AgentPortPolicy.Requirement? {
        let choice = settings.text(.peerAgents)
        // A server without the Consul API serves no agents, unless it replaces a server of Consul.
        let hasAPI =
            httpPort != nil || security.httpsPort != nil || http.socket != nil
            || replacesConsul
        guard choice != "off", hasAPI else { return nil }
        guard security.peers == .require else { return .key }
        return choice == "uncertified" ? .tlsAndKey : .certificate
    }

    var portRules: PortRules {
        let plain = PortRules.Reach(hosts: clientAddresses.http, port: httpPort)
        let secure = PortRules.Reach(hosts: clientAddresses.https, port: security.httpsPort)
        var rules = PortRules()
        rules.reachOfCertificates = max(plain, secure)
        rules.reachOfStrangers = security.httpsClients == .certified ? plain : max(plain, secure)
        // A Consul server serves agents even if its HTTP port is local only, as it is by default.
        rules.expectsAnyAgent =
            settings.isGiven(.peerAgents)
            ? settings.text(.peerAgents) != "auto" : replacesConsul
        rules.nodesNeedCertificates = security.peers == .require
        rules.keepsSnapshotsLocal = settings.bool(.snapshotsLocalOnly)
        return rules
    }

    /// Whether other machines get snapshots until a znode has a closed access list. Under any other
    /// settings, who gets them does not depend on the data.
    package var snapshotsDependOnLists: Bool {
        let rules = authentication.rules
        let hasAgents = agentRequirement != nil && !HostText.isLoopback(peerBind)
        return protection.enforced.acls == .off && !rules.skipsAccessLists
            && Superusers(rules: rules, superDigest: zooKeeper.superDigest) == nil
            && !settings.bool(.snapshotsLocalOnly)
            && (hasAgents || portRules.reachOfCertificates == .network)
    }

    /// Whether no ZooKeeper port serves a client without a certificate.
    package var needsZooKeeperCertificate: Bool {
        zooKeeperPort == nil && authentication.rules.takesCertificates
            && security.zooKeeperClients == .certified
    }

    /// The URL path of the AdminServer's commands, without a slash at its end.
    package static func adminPath(in settings: ResolvedSettings) throws(ConfigurationError)
        -> String
    {
        let text = settings.text(.zookeeperAdminPath)
        guard text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "/._-".contains($0)) })
        else { throw .value(.zookeeperAdminPath, text, wanted: "a path such as /commands") }
        return text.split(separator: "/").map { "/\($0)" }.joined()
    }
}

extension PortRules.Reach {
    /// - Parameters:
    ///   - hosts: the addresses on which the port listens, separated by commas.
    ///   - port: the port's number, or nil if it is off.
    init(hosts: String, port: Int?) {
        let isLoopback = hosts.split(separator: ",").allSatisfy { HostText.isLoopback("\($0)") }
        self = port == nil ? .nowhere : isLoopback ? .machine : .network
    }
}
