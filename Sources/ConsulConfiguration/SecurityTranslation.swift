import Settings

/// TLS. Consul has a certificate for each kind of connection, by default that of `tls.defaults`;
/// Roost has one for all ports.
extension SettingTranslation {
    private enum Connections: String {
        case nodes = "internal_rpc"
        case https
    }

    mutating func translateSecurity() throws(SourceError) {
        var secured: [Connections] = []
        let verifying = enabled("verify_incoming", .nodes)
        let dialling =
            enabled("verify_outgoing", .nodes) ?? enabled("verify_server_hostname", .nodes)
        if role == .agent {
            // A client agent may verify servers without a certificate of its own.
            if let key = key("ca_file", .nodes) { use(key) }
            if key("cert_file", .nodes) != nil { secured.append(.nodes) }
        } else if let key = verifying ?? dialling {
            try require(["ca_file", "cert_file", "key_file"], .nodes, for: key)
            // A node that only dials with TLS accepts connections without it, as in Consul.
            set(.peerTls, to: verifying == nil ? "dial" : "require", from: key)
            secured.append(.nodes)
        }
        if role == .server, (keys.integer("ports.https") ?? -1) > 0 {
            try require(["cert_file", "key_file"], .https, for: "ports.https")
            if let key = enabled("verify_incoming", .https) {
                try require(["ca_file"], .https, for: key)
                set(.httpsClientAuth, to: "need", from: key)
            }
            secured.append(.https)
        }
        try translateFiles(secured)
        translateKey()
    }

    /// Consul's key of gossip closes the peer port.
    private mutating func translateKey() {
        let key = keys.text("encrypt") ?? ""
        guard role == .server else {
            if !key.isEmpty { ignore("encrypt", because: "an agent reaches servers by HTTP") }
            return
        }
        if !key.isEmpty { set(.peerKey, to: key, from: "encrypt") }
    }

    private mutating func translateFiles(_ secured: [Connections]) throws(SourceError) {
        for connections in secured {
            guard let key = key("tls_min_version", connections), keys.text(key)?.last == "3" else {
                continue
            }
            throw invalid(key, because: "TLS 1.2 is served too; remove this")
        }
        let settings: [(String, Setting)] = [
            ("ca_file", .tlsCa), ("cert_file", .tlsCert), ("key_file", .tlsKey),
        ]
        for (name, setting) in settings {
            let given = secured.compactMap { key(name, $0) }
            guard let first = given.first, let path = keys.text(first) else { continue }
            if let other = given.first(where: { keys.text($0) != path }) {
                throw invalid(
                    other,
                    because: "differs from \(first), but one certificate serves all ports"
                )
            }
            set(setting, to: path, from: first)
        }
    }

    /// The key that has this value for some connections; nil if none is set.
    private func key(_ name: String, _ connections: Connections) -> String? {
        let own = "tls.\(connections.rawValue).\(name)"
        if keys.isSet(own) { return own }
        return keys.isSet("tls.defaults.\(name)") ? "tls.defaults.\(name)" : nil
    }

    /// The key that turns this on; nil if it is off.
    private func enabled(_ name: String, _ connections: Connections) -> String? {
        guard let key = key(name, connections), keys.flag(key) == true else { return nil }
        return key
    }

    private func require(
        _ names: [String],
        _ connections: Connections,
        for purpose: String
    ) throws(SourceError) {
        for name in names {
            if let key = key(name, connections), keys.text(key)?.isEmpty == false { continue }
            guard name == "ca_file", key("ca_path", connections) != nil else {
                throw invalid(purpose, because: "needs \(name)")
            }
            throw invalid(purpose, because: "needs ca_file; Roost reads one file, not a ca_path")
        }
    }
}

/// How a client agent verifies servers.
package struct AgentKeys: Equatable, Sendable {
    /// The file of authorities that sign the servers' certificates; "": none.
    package let authority: String
    /// `verify_server_hostname`: the name in the servers' certificates.
    package let serverName: String?

    init(_ keys: MergedKeys) {
        authority =
            keys.text("tls.internal_rpc.ca_file") ?? keys.text("tls.defaults.ca_file") ?? ""
        let domain = (keys.text("domain") ?? "consul").split(separator: ".").joined(separator: ".")
        serverName =
            keys.flag("tls.internal_rpc.verify_server_hostname") == true
            ? "server.\(keys.text("datacenter")?.lowercased() ?? "dc1").\(domain)" : nil
    }
}
