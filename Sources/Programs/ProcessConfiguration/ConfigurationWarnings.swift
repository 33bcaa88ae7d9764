import Bytes
import ConsulConfiguration
import ConsulServer
import Daemon
import IPAddresses
import NodeRuntime
import PeerTransport
import Platform
import RaftStore
package import Settings
import TransportSecurity
import ZooKeeperAuth
import ZooKeeperProtocol
import ZooKeeperServer

extension ServerConfiguration {
    /// The effective value of a setting whose default is chosen automatically; nil for other
    /// settings.
    package func meaning(of setting: Setting) -> String? {
        switch setting {
        case .name where !isNameGiven: name
        case .eventLoops: "\(RuntimeSettings(settings).eventLoopCount) threads"
        case .memoryMegabytes:
            "\(MemoryLimit.atStart.bytes >> 20) MiB, from \(MemoryLimit.atStart.source)"
        case .minSessionTimeoutMilliseconds: "\(zooKeeper.minSessionTimeoutMilliseconds) ms"
        case .maxSessionTimeoutMilliseconds: "\(zooKeeper.maxSessionTimeoutMilliseconds) ms"
        case .advertise: advertise
        case .clientBind: clientAddresses.zooKeeper
        case .peerPort where ownPeerPort != peerPort: "\(ownPeerPort), from cluster"
        default: nil
        }
    }
}

extension ServerConfiguration {
    /// Valid but suspicious settings, and those without effect.
    package var warnings: [String] {
        guard role == .server else {
            return commonWarnings + agentWarnings + accessWarnings + statedMemoryWarnings
        }
        return commonWarnings + roleWarnings + reachWarnings + peerPortWarnings + accessWarnings
            + jaasWarnings + addressSpaceWarnings + Self.warnings(of: .process)
            + statedMemoryWarnings + zooKeeperWarnings + growthWarnings
    }

    private var agentWarnings: [String] {
        guard consul?.statedRole == .server else { return [] }
        return ["ignored server = true: \(Setting.servers.flag) makes this a client agent"]
    }

    /// Warns if Consul would run as a client with these files. Consul's clients and servers have
    /// the same service unit, and a client's file merely lacks `server`.
    private var roleWarnings: [String] {
        guard replacesConsul, consul?.statedRole == nil, cluster.isEmpty, join == nil,
            settings.number(.bootstrapExpect) == 0
        else { return [] }
        return [
            "this node is a server and votes, but Consul would be a client with these files: "
                + "start it with roost agent, or say server = true"
        ]
    }

    private var reachWarnings: [String] {
        if agentRequirement == .certificate, !settings.isGiven(.peerAgents), !replacesConsul,
            portRules.reachOfCertificates < PortRules.Reach(hosts: bind, port: peerPort)
        {
            return [
                "agents with a client's certificate are refused, since HTTP is closed to them: "
                    + "give them one of roost tls create-cert --agent and set "
                    + "\(Setting.peerAgents.flag) auto, or admit them by "
                    + "\(Setting.peerAgents.flag) on"
            ]
        }
        guard agentRequirement == .tlsAndKey, !security.peerKeys.closesPort else { return [] }
        return [
            "agents need neither a certificate nor a key: anyone who reaches the peer port can "
                + "use the Consul API" + (hasACLs ? ", within the ACLs" : "")
                + "; give servers and agents one key (\(Setting.peerKeyFile.flag) or encrypt)"
        ]
    }

    private var warnsOfOpenPeerPort: Bool {
        security.isPeerPortOpen && (hasACLs || !HostText.isLoopback(bind))
    }

    /// Warnings about open ports, except those that another warning covers.
    private var accessWarnings: [String] {
        AccessReport(self).openPorts.filter {
            $0.port == .nodes ? !warnsOfOpenPeerPort : $0.port != .agents || reachWarnings.isEmpty
        }.map(\.text)
    }

    private var peerPortWarnings: [String] {
        if security.peers == .require, security.peerKeys.hasKey {
            if agentRequirement == .tlsAndKey { return [] }
            return ["the peer key (encrypt) is not used: nodes must have certificates instead"]
        }
        if isPeerPortConfined {
            return [
                "the peer port has no key, so it listens only on loopback: no agent can use this "
                    + "server, and only its machine's users could bypass its protection; give the "
                    + "server and its agents one key (\(Setting.peerKeyFile.flag) or encrypt), and "
                    + "restart it; see secure/Securing.md"
            ]
        }
        guard warnsOfOpenPeerPort else {
            return security.peerKeys.warnings
        }
        let advice =
            security.peerKeys.hasKey
            ? "once all nodes have the key, remove \(Setting.peerKeyVerifyIncoming.flag) or "
                + "encrypt_verify_incoming"
            : "give all nodes one key (\(Setting.peerKeyFile.flag) or encrypt), or set "
                + "\(Setting.peerTls.flag) require"
        return security.peerKeys.warnings + [
            "the peer port is open: anyone who reaches it can read and change everything"
                + (hasACLs ? ", whatever the ACLs say" : "")
                + "; \(advice); see secure/TLS.md"
        ]
    }

    private var jaasWarnings: [String] {
        if !settings.text(.jaasFile).isEmpty, !authentication.rules.sasl.isOn {
            return [
                "SASL is off: section \(settings.text(.jaasSection)) of the JAAS file has neither "
                    + "user_NAME=\"PASSWORD\" nor a Krb5LoginModule"
            ]
        }
        let users = authentication.rules.sasl.ignoredUsers
        guard !users.isEmpty else { return [] }
        return [
            "ignored the JAAS file's passwords of \(users.joined(separator: ", ")), as ZooKeeper "
                + "does in a section with Krb5LoginModule; remove them, and name users that are "
                + "still needed in \(Setting.saslUsers.flag)"
        ]
    }

    static func warnings(of memory: MemoryBudget) -> [String] {
        guard memory.bytes < MemoryBudget.bytesMin else { return [] }
        return [
            "the machine or container has \(memory.bytes >> 20) MiB of memory, and a server needs "
                + "\(MemoryBudget.bytesMin >> 20) MiB: under load the kernel may kill it"
        ]
    }

    private var statedMemoryWarnings: [String] {
        let (stated, limit) = (settings.number(.memoryMegabytes), MemoryLimit.atStart)
        guard stated << 20 > limit.bytes else { return [] }
        return [
            "ignored \(Setting.memoryMegabytes.flag) \(stated): \(limit.source) allows only "
                + "\(limit.bytes >> 20) MiB"
        ]
    }

    private var addressSpaceWarnings: [String] {
        guard let bytes = MapSize.limitedBytes else { return [] }
        return [
            "virtual memory is limited (ulimit -v, LimitAS): at \(bytes >> 20) MiB of state, "
                + "writes are refused as on a full disk"
        ]
    }

    /// The warnings that apply to both servers and agents.
    package var commonWarnings: [String] {
        var warnings = sources.variables.warnings + security.warnings + HostInterface.warnings
        let others = cluster.filter { $0.name != name && !HostText.isLoopback($0.address.host) }
        if HostText.isLoopback(bind), let other = others.first {
            warnings.append(
                "\(other.name) at \(other.address.host) cannot reach this node: bind is \(bind)"
            )
        } else if let warning = listedHostWarning {
            warnings.append(warning)
        }
        if let own = ownMember, own.address.port != ownPeerPort {
            warnings.append(
                "cluster gives port \(own.address.port) for this node, but it listens on "
                    + "\(ownPeerPort)"
            )
        }
        let voterCount = search?.expected ?? cluster.count
        if voterCount == 2 || voterCount == 4 {
            warnings.append(
                "\(voterCount) voters survive no more failures than \(voterCount - 1)"
            )
        }
        warnings += telemetry.warnings + valueWarnings
        return warnings + consulWarnings + [settings.unusedWarning].compactMap { $0 }
    }

    /// Warns if the node seems to have moved while `cluster`, which decides what it tells the other
    /// servers, has its former address. Host names are not compared, since they may resolve to it.
    private var listedHostWarning: String? {
        guard let host = ownMember?.address.host, !HostText.isWildcard(host), host != bind,
            let listed = IPAddress(ByteString(host)),
            let own = IPAddress(ByteString(advertise)), listed != own
        else { return nil }
        return "the other servers look for this node at \(host), as \(Setting.cluster.flag) says, "
            + "and not at \(advertise); correct \(Setting.cluster.flag), or set "
            + "\(Setting.advertise.flag) \(host) if that address leads here"
    }

    private var consulWarnings: [String] {
        let pending = role == .server ? pendingConsulImport : nil
        return (consul?.warnings ?? []) + definitionErrors + servingErrors
            + [pending].compactMap(\.self)
    }

    /// Services and checks that Consul refuses, and that cannot work here either. A start goes on
    /// with a warning; `roost config check` fails.
    package var definitionErrors: [String] {
        consul?.definitions.validationErrors(allowsScripts: allowsLocalScripts) ?? []
    }

    /// Why an agent would start without any API port. `validate` treats that as an error, since
    /// deployment scripts ignore warnings.
    package var servingErrors: [String] { consul?.errors ?? [] }

    package var allowsLocalScripts: Bool {
        settings.bool(.enableScriptChecks) || settings.bool(.enableLocalScriptChecks)
    }

    /// Refuses a limit of virtual memory so low that a thread might get no stack, which would trap.
    package static func checkAddressSpace() throws(ConfigurationError) {
        let least = MapSize.addressSpaceBytesMin
        guard let bytes = SystemIdentity.addressSpaceBytesMax(), bytes < least else { return }
        throw .file(
            path: "ulimit -v",
            reason: "\(bytes >> 20) MiB of virtual memory are too few; allow \(least >> 20) or more"
        )
    }
}
