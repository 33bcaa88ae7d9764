package import ConsulProtocol
package import HTTP

/// The rules by which a server's ports refuse HTTP requests before any token is checked. Both the
/// server and `roost config check` use them.
package struct PortRules: Sendable {
    /// From where a port can be reached.
    package enum Reach: Comparable, Sendable {
        case nowhere, machine, network
    }

    /// What a client has shown at the peer port.
    package enum Proof: Sendable {
        case nothing
        /// Any certificate that the CA has issued.
        case certificate
        /// The peer key, or a certificate that was made for an agent or a node.
        case agent
    }

    /// A client's role under ZooKeeper's authentication settings.
    package enum ZnodeRole: Sendable {
        /// Nothing restricts the clients of znodes, not even access lists.
        case unrestricted
        /// Only access lists restrict them, so the state decides; see `ClosedZnodeGate`.
        case restrictedByLists
        case superuser
        case restricted
    }

    package struct Client {
        /// What the client has proved at the peer port; nil at the other ports.
        package var peerProof: Proof?
        /// Whether the client is an agent, which forwards the requests of others.
        package var isAgent = false
        package var isEncrypted = false
        /// Whether the connection comes from this machine.
        package var isOnMachine = false
        /// Whether the connection comes from one of this machine's container networks. Through a
        /// published port, a remote client can appear to do so too.
        var isFromContainer = false
        /// Whether `--allow-write-http-from` includes the client's address, or is not set.
        package var isWriter = true
        package var znodeRole = ZnodeRole.unrestricted

        package init() {}

        /// Whether the request began on this machine. A local agent may be forwarding a remote one.
        fileprivate var isLocal: Bool { isOnMachine && !isAgent }

        /// Whether the client needs a token for requests that would bypass the access lists of
        /// znodes.
        package var isKeptFromZnodes: Bool { znodeRole == .restricted && !isLocal }

        /// Whether the same holds only while a znode has a closed access list.
        var dependsOnLists: Bool { znodeRole == .restrictedByLists && !isLocal }
    }

    /// From where clients can use the HTTP ports, without and with a certificate respectively.
    package var reachOfStrangers = Reach.network
    package var reachOfCertificates = Reach.network
    /// Whether the peer port also accepts agents without an agent's credential (`--peer-agents`).
    package var expectsAnyAgent = false
    /// Whether joining needs a certificate. If not, whoever the peer port admits could join as a
    /// node and so get all data.
    package var nodesNeedCertificates = false
    package var keepsSnapshotsLocal = false

    package init() {}

    /// The force-leave endpoint, which changes the cluster's members if it names a server.
    static let forceLeave = Endpoint(.agent(.forceLeave))

    /// The endpoints that end another client's ZooKeeper session, or its connection.
    private static let interruptions = [
        Endpoint(.roost(.expireSession)), Endpoint(.roost(.disconnectSession)),
    ]

    /// Whether `Client.znodeRole` matters for the endpoint.
    static func guards(_ endpoint: Endpoint) -> Bool {
        switch endpoint.subject {
        case .snapshots, .keyring, .members, .process: true
        case .znodes: interruptions.contains(endpoint)
        default: endpoint == forceLeave
        }
    }

    /// Whether the request reaches znodes whatever their access lists say. The keyring does too,
    /// because anyone with a key can join the cluster. No access list protects a session.
    static func bypassesLists(_ endpoint: Endpoint, isChange: Bool) -> Bool {
        endpoint.subject == .snapshots || endpoint.subject == .keyring
            || isChange && (endpoint.subject == .members || interruptions.contains(endpoint))
    }

    /// Whether a client of the peer port may create its node without a token.
    func takesForAgent(_ proof: Proof) -> Bool { proof != .certificate || expectsAnyAgent }

    /// - Parameter isChange: whether the method is not GET.
    package func refusal(
        of endpoint: Endpoint,
        isChange: Bool,
        to client: Client,
        hasACLs: Bool
    ) -> Response? {
        if let reason = reasonOfPeerPort(for: endpoint, client, hasACLs: hasACLs) {
            return .text(403, reason)
        }
        if endpoint.subject == .keyring, client.isAgent, !client.isEncrypted {
            return .text(500, KeyringBody.plainRefusal)
        }
        // An agent may write from any address, as a client of Consul may.
        if isChange, !client.isWriter, client.peerProof != .agent {
            return .text(403, ErrorTexts.restricted)
        }
        guard Self.bypassesLists(endpoint, isChange: isChange) else { return nil }
        let givesAll = endpoint.subject == .snapshots || endpoint.subject == .keyring
        let place = "\(Self.name(of: endpoint)) are served only on a server's own machine"
        if givesAll, keepsSnapshotsLocal, !client.isLocal, client.isAgent || !client.isFromContainer
        {
            return .text(403, "\(place), and not through agents; see --snapshots-local-only")
        }
        guard client.isKeptFromZnodes, !hasACLs else { return nil }
        return Self.refusalForZnodes(of: endpoint)
    }

    static func refusalForZnodes(of endpoint: Endpoint) -> Response {
        .text(
            403,
            "znodes are protected, so \(name(of: endpoint)) are served only on a server's own "
                + "machine, or to ZooKeeper's superuser (--super-digest, --sasl-super-users): "
                + "set ROOST_ZNODE_AUTH=USER:PASSWORD for roost, or send the header "
                + "X-Roost-Znode-Auth: digest BASE64(USER:PASSWORD). This begins with the first "
                + "znode that gets a closed access list. Without a superuser, run the command on a "
                + "server's machine and not through an agent, or turn ACLs on and give a token"
        )
    }

    private func reasonOfPeerPort(for endpoint: Endpoint, _ client: Client, hasACLs: Bool)
        -> String?
    {
        guard let proof = client.peerProof else { return nil }
        let reach = proof == .nothing ? reachOfStrangers : reachOfCertificates
        if proof != .agent, !expectsAnyAgent, reach < (client.isOnMachine ? .machine : .network) {
            let remedy =
                proof == .nothing
                ? "servers and agents one --peer-key-file"
                : "the agent a certificate of roost tls create-cert --agent"
            return "this server's HTTP API is closed to this client, and so is its peer port; "
                + "give \(remedy), or start the servers with --peer-agents on"
        }
        switch endpoint.agents {
        case .own, .refused: return "not served to agents; send it to a server's HTTP port"
        case .passedIfGuarded where nodesNeedCertificates && !hasACLs:
            return "without ACLs, \(Self.name(of: endpoint)) are not served to agents; "
                + "ask a server's HTTP port"
        case .passed, .passedIfGuarded, .forItself: return nil
        }
    }

    private static func name(of endpoint: Endpoint) -> String {
        switch endpoint.subject {
        case .snapshots: "snapshots"
        case .keyring: "keyring commands"
        case .znodes: "commands that expire or disconnect a session"
        default: "changes of members, autopilot or protection"
        }
    }
}
