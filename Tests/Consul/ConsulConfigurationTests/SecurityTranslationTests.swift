import Settings
import Testing
import TextFormats

@testable import ConsulConfiguration

@Suite struct SecurityTranslationTests {
    private static let files = #"ca_file = "ca" cert_file = "cert" key_file = "key" "#
    private static let https = "ports { https = 8501 } "

    private func translate(_ text: String, for role: Role = .server) throws -> TranslatedSettings {
        var keys = MergedKeys()
        let reader = try KeyReader(HCLParser.parse(text), file: "a.hcl")
        for assignment in reader.assignments { keys.add(assignment) }
        return try SettingTranslation(keys, for: role, isDevelopment: false, interfaces: []).result
    }

    @Test func `one certificate serves all ports`() throws {
        let verifying =
            "verify_incoming = true verify_outgoing = true verify_server_hostname = true"
        let found = try translate(Self.files + Self.https + verifying)
        let wanted: [Setting: String] = [
            .tlsCa: "ca", .tlsCert: "cert", .tlsKey: "key", .peerTls: "require",
            .httpsClientAuth: "need", .httpsPort: "8501",
        ]
        for (setting, text) in wanted { #expect(found.values[setting]?.text == text) }
        #expect(found.warnings == [])
    }

    @Test(arguments: [
        "verify_outgoing = true", "verify_server_hostname = true",
        "tls { defaults { verify_server_hostname = true } }",
        "verify_server_hostname = true verify_outgoing = false",
    ])
    func `a server that verifies others dials with TLS`(_ text: String) throws {
        #expect(try translate(Self.files + text).values[.peerTls]?.text == "dial")
    }

    @Test(arguments: [Role.server, .agent])
    func `checks get the files although no port uses them`(_ role: Role) throws {
        let found = try translate(Self.files + "enable_agent_tls_for_checks = true", for: role)
        let wanted: [Setting: String] = [
            .tlsCa: "ca", .tlsCert: "cert", .tlsKey: "key", .enableAgentTlsForChecks: "true",
        ]
        for (setting, text) in wanted { #expect(found.values[setting]?.text == text) }
        #expect(found.values[.peerTls] == nil && found.warnings == [])
    }

    @Test func `auto_encrypt admits agents without a certificate, if the server has one`() throws {
        let text = "auto_encrypt { allow_tls = true }"
        let found = try translate(Self.files + text, for: .server)
        #expect(found.values[.peerAgents]?.text == "uncertified" && found.warnings == [])
        #expect(found.values[.tlsCert]?.text == "cert" && found.values[.peerTls] == nil)
        let bare = try translate(text, for: .server)
        #expect(bare.values[.peerAgents] == nil && bare.warnings.joined().contains("cert_file"))
    }

    @Test func `an agent takes the key and the port of its servers`() throws {
        let text = #"encrypt = "key" ports { server = 7300 } retry_join = ["n1:8301"]"#
        let values = try translate(text, for: .agent).values
        #expect(values[.peerKey]?.text == "key" && values[.retryJoin]?.text == "n1:7300")
    }

    /// With `ca_path`, or without a CA, it sent plain text.
    @Test(arguments: [
        "verify_outgoing = true", "verify_server_hostname = true",
        "tls { defaults { verify_outgoing = true } }", "tls { https { verify_outgoing = true } }",
        "tls { internal_rpc { verify_outgoing = true } }",
        "tls { defaults { verify_server_hostname = true } }",
        "tls { internal_rpc { verify_server_hostname = true } }", "auto_encrypt { tls = true }",
        "auto_config { enabled = true } acl { enabled = false }",
    ])
    func `each of these makes an agent verify its servers`(_ text: String) throws {
        let values = try translate(#"ca_path = "cas" "# + text, for: .agent).values
        #expect(values[.tlsVerifyOutgoing]?.text == "true" && values[.tlsCa]?.text == "cas")
        #expect((values[.tlsVerifyServerHostname] != nil) == text.contains("hostname"))
        #expect(values[.tlsCert] == nil)
        #expect(try translate(text, for: .agent).values[.tlsVerifyOutgoing]?.text == "true")
    }

    /// Such an agent checked no token, so anybody could make its machine leave.
    @Test func `an agent with auto_config must name its ACL mode`() throws {
        let automatic = #"ca_path = "cas" auto_config { enabled = true } "#
        for acl in ["", "acl { enabled = true }"] {
            let error = #expect(throws: SourceError.self) {
                try translate(automatic + acl, for: .agent)
            }
            #expect("\(String(describing: error))".contains("acl.default_policy"))
        }
        let closed = automatic + #"acl { enabled = true default_policy = "deny" }"#
        #expect(try translate(closed, for: .agent).values[.aclDefaultPolicy]?.text == "deny")
    }

    @Test(arguments: [Role.server, .agent])
    func `ca_file wins over ca_path, which is named`(_ role: Role) throws {
        let found = try translate(
            Self.files + #"ca_path = "cas" verify_outgoing = true"#,
            for: role
        )
        #expect(found.values[.tlsCa]?.text == "ca")
        #expect(found.warnings.joined().contains("tls.defaults.ca_path"))
    }

    @Test(arguments: [
        ("verify_incoming = true", "tls.defaults.verify_incoming: needs ca_file or ca_path"),
        (#"verify_outgoing = true ca_path = "cas""#, "needs cert_file and key_file"),
        (https + #"verify_incoming_https = true ca_file = "ca""#, "needs cert_file and key_file"),
        ("ports { http = -1, https = 8501 }", "ports.https: needs cert_file and key_file; "),
        (#"tls_min_version = "1.3""#, "unknown version; use TLSv1_2 or TLSv1_3"),
        (
            files + https + #"verify_outgoing = true tls { https { cert_file = "other" } }"#,
            "tls.https.cert_file: differs from tls.defaults.cert_file"
        ),
        (
            files + https + #"verify_incoming = true tls { https { ca_file = "other" } }"#,
            "tls.https.ca_file: differs from tls.defaults.ca_file"
        ),
    ])
    func `what a server cannot do is refused`(_ text: String, _ reason: String) throws {
        let error = #expect(throws: SourceError.self) { _ = try translate(text) }
        let description = try #require(error).description
        #expect(
            description.contains(reason) && description.hasPrefix("a.hcl:1: "),
            "\(description)"
        )
    }

    @Test(arguments: [("", "cert_file and key_file"), (#"cert_file = "cert""#, "key_file")])
    func `an HTTPS port without a certificate is closed`(_ text: String, _ missing: String) throws {
        let found = try translate(Self.https + text)
        #expect(found.values[.httpsPort]?.text == "-1" && found.values[.httpPort] == nil)
        #expect(found.values[.tlsCert] == nil)
        let warning = "ports.https (the port stays closed without \(missing))"
        #expect(found.warnings.joined().contains(warning), "\(found.warnings)")
    }

    @Test func `an agent opens no port in place of HTTPS`() throws {
        let text = "verify_incoming = true ports { http = -1, https = 8501 }"
        let served = try translate(Self.files + text, for: .agent)
        #expect(served.values[.httpsPort]?.text == "8501" && served.errors.isEmpty)
        #expect(served.values[.httpsClientAuth]?.text == "need")
        let other = #" tls { https { ca_file = "other" } }"#
        let found = try translate(Self.files + text + other, for: .agent)
        #expect(found.values[.httpPort]?.text == "-1" && found.values[.httpsPort]?.text == "-1")
        #expect(found.errors.joined().contains("needs the same files"), "\(found.errors)")
        let newer = #" tls { https { tls_min_version = "TLSv1_3" } }"#
        let strict = try translate(Self.files + text + newer, for: .agent)
        #expect(strict.values[.tlsMinVersion]?.text == "1.3")
    }

    @Test func `the version is that of HTTPS on a server, and that of RPC on an agent`() throws {
        let text = """
            tls {
              defaults { tls_min_version = "TLSv1_3", tls_cipher_suites = "A,B" }
              https { tls_min_version = "TLSv1_2" }
            }
            """
        let server = try translate(text).values
        #expect(server[.tlsMinVersion]?.text == "1.2" && server[.tlsCipherSuites]?.text == "A,B")
        #expect(try translate(text, for: .agent).values[.tlsMinVersion]?.text == "1.3")
        #expect(try translate(#"tls_min_version = "tls13""#).values[.tlsMinVersion]?.text == "1.3")
        let old = try translate(#"tls_min_version = "tls10""#)
        #expect(old.values[.tlsMinVersion] == nil && old.warnings.joined().contains("before 1.2"))
    }

    @Test(
        arguments: [
            "tls { https { verify_outgoing = false } }", "tls_prefer_server_cipher_suites = false",
            "tls { defaults { verify_server_hostname = false } }", "verify_incoming = false",
            #"tls { internal_rpc { tls_ecdh_curves = "" } }"#,
        ],
        [Role.server, .agent]
    )
    func `a key that is off is accepted, and changes nothing`(_ text: String, _ role: Role) throws {
        let found = try translate(text, for: role)
        #expect(try found.values == translate("", for: role).values && found.warnings == [])
    }
}
