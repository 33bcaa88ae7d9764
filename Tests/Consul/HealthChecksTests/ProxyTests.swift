import Bytes
import ConsulProtocol
import Testing
import X509

@testable import HealthChecks

@Suite struct ProxyRulesTests {
    private func proxy(for url: String, _ variables: [String: String]) throws -> String? {
        ProxyRules(environment: variables).proxy(for: try CheckURL(url))?.address.text
    }

    @Test func `each scheme has its variable, and upper case wins`() throws {
        let variables = ["HTTP_PROXY": "a:1", "http_proxy": "b:2", "https_proxy": "socks5://c"]
        #expect(try proxy(for: "http://web", variables) == "a:1")
        #expect(try proxy(for: "https://web", variables) == "c:1080")
        #expect(try proxy(for: "https://web", ["HTTP_PROXY": "a:1"]) == nil)
        #expect(try proxy(for: "http://web", ["HTTP_PROXY": "", "http_proxy": "b"]) == "b:80")
    }

    @Test func `an invalid proxy is none`() throws {
        let variables = ["HTTP_PROXY": "http://a:b", "HTTPS_PROXY": "http://"]
        #expect(try proxy(for: "http://web", variables) == nil)
        #expect(ProxyRules(environment: variables).invalidVariables.count == 2)
    }

    @Test(arguments: [
        ("", "localhost:81", true), ("", "127.8.0.1", true), ("", "[::1]", true),
        ("", "[::ffff:127.0.0.1]", true), ("", "192.0.2.1", false), ("x, *", "a.test", true),
        ("a.test", "a.test", true), ("A.test", "b.a.TEST", true), ("a.test", "ba.test", false),
        (".a.test", "a.test", false), (".a.test", "b.a.test", true), ("*.a.test", "a.test", false),
        ("*.a.test", "b.a.test", true), ("a.test:80", "a.test", true),
        ("a.test:81", "a.test", false), ("192.0.2.1", "192.0.2.1:81", true),
        ("192.0.2.1:80", "192.0.2.1:81", false), ("192.0.2.9/24", "192.0.2.1", true),
        ("192.0.2.0/24", "192.0.3.1", false), ("2.1", "192.0.2.1", false),
        ("2001:db8::1", "[2001:db8:0::1]", true), ("[2001:db8::1]:80", "[2001:db8::1]", true),
        ("2001:db8::/32", "[2001:db8::7]", true), (" , :80,", "a.test.", false),
    ])
    func `loopback and NO_PROXY are asked directly`(
        _ list: String,
        _ host: String,
        _ isDirect: Bool
    ) throws {
        let found = try proxy(for: "http://\(host)/", ["HTTP_PROXY": "p:1", "no_proxy": list])
        #expect(found == (isDirect ? nil : "p:1"))
    }
}

@Suite struct TunnelHandshakeTests {
    private func handshake(_ proxy: String, to host: String = "a") throws -> TunnelHandshake {
        let target = HostPort(host: host, port: 443)
        return TunnelHandshake(through: try CheckURL(proxy), to: target, HealthCheckLimits())
    }

    /// Reads byte by byte; only the last one may lead to something.
    private func read(
        _ bytes: [UInt8],
        _ handshake: inout TunnelHandshake
    ) throws -> TunnelHandshake.Action {
        var action = TunnelHandshake.Action.wait
        for byte in bytes {
            #expect(action == .wait)
            let piece = [byte]
            action = try handshake.read(piece.rawSpan)
        }
        return action
    }

    @Test(
        arguments: [
            ("a", [3, 1, 97]), ("192.0.2.1", [1, 192, 0, 2, 1]),
            ("100::2", [4, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2]),
        ] as [(String, [UInt8])]
    )
    func `SOCKS gets the password and the service's address`(
        _ host: String,
        _ address: [UInt8]
    ) throws {
        var socks = try handshake("socks5://u:pw@p", to: host)
        let request: [UInt8] = [5, 1, 0] + address + [1, 187]
        #expect(socks.greeting == [5, 2, 0, 2])
        #expect(try read([5, 2], &socks) == .send([1, 1, 117, 2, 112, 119]))
        #expect(try read([1, 0], &socks) == .send(request))
        #expect(try read([5, 0, 0] + address + [0, 1], &socks) == .open)
    }

    @Test(
        arguments: [
            ([72, 84], "unexpected protocol version 72"),
            ([5, 2], "no acceptable authentication methods"),
        ] as [([UInt8], String)]
    )
    func `an error of SOCKS is told`(_ reply: [UInt8], _ reason: String) throws {
        var socks = try handshake("socks5://p")
        #expect(throws: CheckError("socks connect tcp p:1080->a:443: \(reason)")) {
            try read(reply, &socks)
        }
    }

    @Test func `CONNECT needs status 200`() throws {
        var (open, refused) = (try handshake("http://p"), try handshake("http://p"))
        #expect(try read(Array("HTTP/1.0 200 OK\r\nA: b\r\n\r\n".utf8), &open) == .open)
        #expect(throws: CheckError("Forbidden")) {
            try read(Array(response("403 Forbidden").utf8), &refused)
        }
    }
}

/// The services' names are known only to the proxies, which run on this machine.
@Suite(.timeLimit(.minutes(1))) struct ProxiedCheckTests {
    private let established = [Array("HTTP/1.1 200 Connection established\r\n\r\n".utf8)]
    private let folder: Folder

    init() throws { folder = try Folder() }

    private func found(_ url: ByteString, _ variables: [String: String]) async throws -> Found {
        try await Results.first(of: probe { $0.http = url }) { $0.environment = variables }
    }

    @Test func `a proxy gets the whole URL and its own password, a service neither`() async throws {
        let service = try await LocalServer { _ in .open(response("200 OK")) }
        let moved = response("302 Found", "", "Location: http://127.0.0.1:\(service.port)/b\r\n")
        let proxy = try await LocalServer { _ in .open(moved) }
        let variables = ["HTTP_PROXY": "u:p@127.0.0.1:\(proxy.port)"]
        #expect(try await found("http://web.test:81/a", variables).status == "passing")
        let (first, second) = (proxy.requests.last ?? "", service.requests.last ?? "")
        #expect(first.hasPrefix("GET http://web.test:81/a HTTP/1.1\r\nHost: web.test:81\r\n"))
        #expect(first.contains("\r\nProxy-Authorization: Basic dTpw\r\n"))
        #expect(second.hasPrefix("GET /b HTTP/1.1\r\n") && !second.contains("Authorization"))
        try await proxy.stop()
        try await service.stop()
    }

    @Test(arguments: ["http", "https"])
    func `HTTPS goes through a tunnel`(_ scheme: String) async throws {
        let own = try LocalCertificate()
        let service = try LocalCertificate(for: .dnsName("web.test"))
        let proxy = try await LocalServer(
            proxyReplies: established,
            own: scheme == "https" ? own : nil,
            service: service
        )
        var variables = try folder.trusting(own, service)
        variables["HTTPS_PROXY"] = "\(scheme)://u:p@localhost:\(proxy.port)"
        let passing = Found.passing("HTTP GET https://web.test/a: 200 OK Output: ")
        #expect(try await found("https://web.test/a", variables) == passing)
        let (first, second) = (proxy.requests.first ?? "", proxy.requests.last ?? "")
        #expect(first.hasPrefix("CONNECT web.test:443 HTTP/1.1\r\n") && first.contains("dTpw"))
        #expect(second.hasPrefix("GET /a HTTP/1.1\r\n") && !second.contains("Authorization"))
        #expect(try await found("https://other.test/a", variables).status == "critical")
        try await proxy.stop()
    }

    @Test(
        arguments: [([192, 0, 2, 1], "passing"), ([127, 0, 0, 1], "critical")]
            as [([UInt8], String)]
    )
    func `a certificate is for the service's address, not the proxy's`(
        _ address: [UInt8],
        _ status: String
    ) async throws {
        let service = try LocalCertificate(forAddress: address)
        let proxy = try await LocalServer(proxyReplies: established, service: service)
        var variables = try folder.trusting(service)
        variables["HTTPS_PROXY"] = "127.0.0.1:\(proxy.port)"
        #expect(try await found("https://192.0.2.1/", variables).status == status)
        try await proxy.stop()
    }

    @Test func `SOCKS also carries plain HTTP`() async throws {
        let replies: [[UInt8]] = [[5, 0], [5, 0, 0, 1, 0, 0, 0, 0, 0, 0]]
        let proxy = try await LocalServer(proxyReplies: replies, service: nil)
        let variables = ["HTTP_PROXY": "socks5://127.0.0.1:\(proxy.port)"]
        #expect(try await found("http://web.test/a", variables).status == "passing")
        #expect(proxy.requests.last?.hasPrefix("GET /a HTTP/1.1\r\n") == true)
        try await proxy.stop()
    }

    @Test func `an error of the proxy says so`() async throws {
        let port = try await LocalServer.closedPort()
        let variables = ["HTTP_PROXY": "https://u:sesame@127.0.0.1:\(port)"]
        let reason = "proxyconnect tcp: dial tcp 127.0.0.1:\(port): connect: connection refused"
        let expected = Found.critical("Get \"http://web.test\": \(reason)")
        #expect(try await found("http://web.test", variables) == expected)
    }
}
