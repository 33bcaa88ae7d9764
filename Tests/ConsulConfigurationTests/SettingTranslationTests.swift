import Bytes
import DNSProtocol
import Testing

@testable import ConsulConfiguration

@Suite struct SettingTranslationTests {
    private static let interfaces = [
        ("lo", "127.0.0.1"), ("eth0", "10.0.0.5"), ("eth1", "198.18.0.5"), ("eth1", "fd00::5"),
    ].compactMap { name, text -> HostInterface? in
        Address(ByteString(text)).map {
            HostInterface(name: name, address: $0, text: text, isDefault: name == "eth0")
        }
    }

    private func translate(
        _ text: String,
        _ words: [String] = []
    ) throws -> TranslatedSettings {
        let flags = try ConsulFlags(words)
        var keys = MergedKeys()
        let reader = try KeyReader(HCLParser.parse(text), file: "a.hcl")
        for assignment in reader.assignments + flags.assignments { keys.add(assignment) }
        return try SettingTranslation(keys, of: flags, interfaces: Self.interfaces).result
    }

    /// The setting that one line of configuration gives.
    @Test(arguments: [
        ("node_name = \"n1\"", "name", "n1"), ("datacenter = \"East\"", "datacenter", "east"),
        ("ports { http = 0 }", "httpPort", "-1"), ("ports { dns = 53 }", "dnsPort", "53"),
        ("ports { server = 7300 }", "peerPort", "7300"), ("log_json = true", "logFormat", "json"),
        ("bind_addr = \"[::]\"", "bind", "::"), ("client_addr = \"::\"", "clientBind", "::"),
        ("client_addr = \"127.0.0.1 0.0.0.0\"", "clientBind", "0.0.0.0"),
        (#"bind_addr = "{{ GetInterfaceIP \"eth1\" }}""#, "bind", "198.18.0.5"),
        (#"advertise_addr = "{{ GetPrivateIP }}""#, "advertise", "10.0.0.5"),
        (
            "addresses { http = \"127.0.0.1 unix:///run/c.sock\" }", "httpSocket",
            "unix:///run/c.sock"
        ),
        ("addresses { http = \"127.0.0.1 unix:///run/c.sock\" }", "httpBind", "127.0.0.1"),
        ("addresses { http = \"unix:///run/c.sock\" }", "httpPort", "-1"),
        ("unix_sockets { mode = \"0770\" }", "httpSocketMode", "0770"),
        (
            "http_config { response_headers { a = \"b\", c = \"d\" } }", "httpResponseHeaders",
            "a: b\nc: d"
        ),
        ("recursors = [\"1.1.1.1\", \"8.8.8.8:53\"]", "dnsRecursors", "1.1.1.1,8.8.8.8:53"),
        ("dns_config { node_ttl = \"1500ms\" }", "dnsNodeTtlSeconds", "2"),
        ("dns_config { recursor_timeout = \"1s\" }", "dnsRecursorTimeoutMilliseconds", "1000"),
        ("dns_config { service_ttl { \"*\" = \"5s\" } }", "dnsServiceTtlSeconds", "5"),
        ("dns_config { service_ttl { \"web*\" = \"5s\" } }", "dnsServiceTtls", "web*=5"),
        ("disable_http_unprintable_char_filter = true", "validateKeys", "false"),
        ("disable_kv_key_validation = false", "validateKeys", "true"),
        ("acl { enabled = true }", "aclEnabled", "true"),
        ("acl_datacenter = \"dc1\"", "aclEnabled", "true"),
        ("acl { enabled = true, tokens { master = \"m\" } }", "aclInitialManagementToken", "m"),
        (
            "retry_join = [\"10.0.0.2\", \"n3:8301\", \"n4:7\", \"fd00::2\"]", "retryJoin",
            "10.0.0.2:8300,n3:8300,n4:7,[fd00::2]:8300"
        ),
        ("start_join = [\"n2\"] retry_join = [\"n3\"]", "retryJoin", "n3:8300,n2:8300"),
        ("bootstrap = true", "bootstrapExpect", "1"), ("", "zookeeperPort", "-1"),
        ("", "clientBind", "127.0.0.1"), ("", "bind", "0.0.0.0"),
    ])
    func `a key becomes a setting`(_ text: String, _ setting: String, _ wanted: String) throws {
        #expect(try translate(text).values[setting]?.text == wanted)
    }

    @Test(arguments: [
        ("", "aclEnabled"), ("acl { tokens { default = \"x\" } }", "aclDefaultToken"),
        ("ports { serf_wan = -1 }", "peerPort"), ("node_name = \"\"", "name"),
        ("verify_incoming = false", "peerTls"), ("ports { https = -1 }", "tlsCert"),
        ("cert_file = \"c.pem\"", "tlsCert"),
    ])
    func `a key without effect in Consul sets nothing`(_ text: String, _ setting: String) throws {
        #expect(try translate(text).values[setting] == nil)
    }

    @Test(arguments: [
        ("client_addr = \"\"", "client_addr: without an address"),
        ("client_addr = \"10.0.0.1 10.0.0.2\"", "one address can be served, not 2"),
        ("client_addr = \"unix:///x\"", "served only in addresses.http"),
        ("bind_addr = \"{{ GetInterfaceIP \\\"wg0\\\" }}\"", "gives no address of this host"),
        ("bind_addr = \"{{ env \\\"IP\\\" }}\"", "cannot be evaluated here"),
        ("advertise_addr = \"0.0.0.0\"", "advertise_addr: cannot be 0.0.0.0"),
        ("bootstrap = true bootstrap_expect = 3", "mutually exclusive"),
        ("retry_join = [\"provider=aws tag_key=x\"]", "list their addresses"),
        ("http_config { block_endpoints = [\"/v1/kv\"] }", "no endpoints are blocked here"),
        ("dns_config { node_ttl = \"5\" }", "dns_config.node_ttl: invalid duration"),
        ("verify_incoming = true", "tls.defaults.verify_incoming: needs ca_file"),
        ("verify_outgoing = true ca_path = \"/ca\"", "Roost reads one file, not a ca_path"),
        ("ports { https = 8501 }", "ports.https: needs cert_file"),
    ])
    func `what would mean something else is refused`(_ text: String, _ told: String) throws {
        let error = #expect(throws: SourceError.self) { _ = try translate(text) }
        let description = try #require(error).description
        #expect(description.contains(told) && description.hasPrefix("a.hcl:1: "), "\(description)")
    }

    @Test func `certificates serve all ports`() throws {
        let files = "ca_file = \"ca\" cert_file = \"cert\" key_file = \"key\""
        let secure = try translate("\(files) verify_incoming = true ports { https = 8501 }").values
        #expect(secure["tlsCa"]?.text == "ca" && secure["tlsCert"]?.text == "cert")
        #expect(secure["tlsKey"]?.text == "key" && secure["peerTls"]?.text == "require")
        #expect(secure["httpsClientAuth"]?.text == "need" && secure["httpsPort"]?.text == "8501")
        #expect(try translate("\(files) verify_outgoing = true").values["peerTls"]?.text == "dial")
        #expect(throws: SourceError.self) {
            let other = "tls { https { cert_file = \"other\" } } ports { https = 8501 }"
            _ = try translate("\(files) verify_incoming = true \(other)")
        }
    }

    @Test func `a client agent needs no certificate, and knows its servers`() throws {
        var flags = try ConsulFlags(["-retry-join", "10.0.0.2:8301", "-node-meta", "rack:7"])
        flags.runsServer = false
        var keys = MergedKeys()
        let text = "verify_outgoing = true ca_file = \"ca\" acl { tokens { agent = \"t\" } }"
        let reader = try KeyReader(HCLParser.parse(text), file: "a.hcl")
        for assignment in reader.assignments + flags.assignments { keys.add(assignment) }
        let settings = try SettingTranslation(keys, of: flags, interfaces: []).result
        #expect(settings.agent.servers == ["10.0.0.2"] && settings.agent.token == "t")
        #expect(settings.agent.metadata == ["rack": "7"] && settings.agent.authority == "ca")
        #expect(settings.warnings == [])
    }

    @Test func `what has no effect is one warning, by reason`() throws {
        let text = """
            reconnect_timeout = "8h"
            ports { grpc = 8502, serf_wan = -1 }
            serf_lan = "10.0.0.1"
            connect { enabled = true }
            telemetry { disable_hostname = true }
            enable_syslog = false
            """
        #expect(
            try translate(text).warnings == [
                "ignored of Consul's configuration: connect.enabled, ports.grpc (there is no "
                    + "service mesh); reconnect_timeout, serf_lan (there is no gossip; nodes "
                    + "connect to ports.server)"
            ]
        )
    }

    @Test func `the key of gossip is the peer key`() throws {
        let text = "encrypt = \"file\"\nencrypt_verify_incoming = false"
        let values = try translate(text).values
        #expect(values["peerKey"]?.text == "file")
        #expect(values["peerKeyVerifyIncoming"]?.text == "false")
        #expect(values["peerKeyVerifyOutgoing"] == nil)
        #expect(try translate("", ["-encrypt", "flag=="]).values["peerKey"]?.text == "flag==")
    }

    @Test func `-dev needs nothing else`() throws {
        let values = try translate("", ["-dev"]).values
        #expect(values["bind"]?.text == "127.0.0.1" && values["bootstrapExpect"]?.text == "1")
        #expect(values["logLevel"] == .init(text: "debug", key: "logLevel", place: "-dev"))
        #expect(
            try translate("", ["-dev", "-log-level", "warn"]).values["logLevel"]?.text == "warn"
        )
    }
}

@Suite struct AddressTemplateTests {
    private static let interfaces = [
        ("lo", "127.0.0.1"), ("eth1", "192.168.1.5"), ("eth0", "10.0.0.5"), ("eth0", "fd00::5"),
        ("tun0", "203.0.114.9"),
    ].compactMap { name, text -> HostInterface? in
        Address(ByteString(text)).map {
            HostInterface(name: name, address: $0, text: text, isDefault: name == "eth0")
        }
    }

    @Test(arguments: [
        ("10.0.0.1", "10.0.0.1"), ("{{GetPrivateIP}}", "10.0.0.5"),
        ("{{ GetPublicIP }}", "203.0.114.9"), ("{{ GetInterfaceIP `eth1` }}", "192.168.1.5"),
        ("127.0.0.1 {{ GetPrivateIP }}", "127.0.0.1 10.0.0.5"),
        (#"{{ GetPrivateInterfaces | include "type" "IPv6" | attr "address" }}"#, "fd00::5"),
        (
            #"{{ GetAllInterfaces | include "network" "192.168.0.0/16" | attr "address" }}"#,
            "192.168.1.5"
        ),
        (
            #"{{ GetAllInterfaces | exclude "name" "^(lo|eth)" | join "address" " " }}"#,
            "203.0.114.9"
        ),
        (
            #"{{ GetPrivateInterfaces | limit 2 | join "address" " " }}"#,
            "10.0.0.5 fd00::5"
        ),
        (#"{{ GetInterfaceIP "wg0" }}"#, ""),
    ])
    func `templates give addresses`(_ text: String, _ wanted: String) {
        #expect(AddressTemplate.expand(text, Self.interfaces) == wanted)
    }

    @Test(arguments: [
        "{{ GetPrivateIP", "{{ }}", "{{ env `IP` }}", "{{ GetAllInterfaces }}",
        "{{ GetAllInterfaces | sort `size` | attr `address` }}",
        "{{ GetAllInterfaces | include `name` `(` | attr `address` }}",
    ])
    func `others cannot be evaluated`(_ text: String) {
        #expect(AddressTemplate.expand(text, Self.interfaces) == nil)
    }
}
