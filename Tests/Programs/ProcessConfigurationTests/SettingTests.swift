import DNSProtocol
import Foundation
import LogCommands
import PeerProtocol
import ProcessConfiguration
import Replica
import Settings
import Testing

@Suite struct SettingTests {
    private static let repository = URL(fileURLWithPath: #filePath).resolvingSymlinksInPath()
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .deletingLastPathComponent()

    private static let key = "AQEBAQEBAQEBAQEBAQEBAQ=="

    private func read(
        flags: [Setting: String] = [:],
        file: String? = nil,
        environment: [String: String] = [:]
    ) throws -> (settings: ServerConfiguration, resolved: ResolvedSettings) {
        var path: URL?
        if let file {
            let place = FileManager.default.temporaryDirectory
                .appendingPathComponent("roost-setting-\(UUID()).json")
            try file.write(to: place, atomically: true, encoding: .utf8)
            path = place
        }
        defer { if let path { try? FileManager.default.removeItem(at: path) } }
        let settings = try ServerConfiguration.load(
            from: SettingSources(
                command: .server,
                flags: flags,
                file: path?.path,
                environment: environment
            )
        )
        return (settings, settings.settings)
    }

    @Test func `the reference has a row for every setting, and the bounds of numbers`() throws {
        let rows = SettingReference.markdown.split(separator: "\n")
        for setting in Setting.all {
            let row = try #require(rows.first { $0.hasPrefix("| `\(setting.flag)` |") })
            if setting.range != nil {
                #expect(row.contains(/\| -?\d+ (to \d+|or more) \|/), "\(row)")
            }
        }
    }

    @Test func `a flag wins over the environment, the environment over the file`() throws {
        let (settings, resolved) = try read(
            flags: [.httpPort: "1"],
            file: #"{"httpPort": 3, "zookeeperPort": 3, "peerPort": 3}"#,
            environment: ["ROOST_HTTP_PORT": "2", "ROOST_ZOOKEEPER_PORT": "2"]
        )
        #expect((settings.httpPort, settings.zooKeeperPort, settings.peerPort) == (1, 2, 3))
        #expect(resolved.entry(.httpPort) == .init(value: .number(1), source: .flag))
        #expect(resolved.entry(.zookeeperPort) == .init(value: .number(2), source: .environment))
        #expect(resolved.entry(.peerPort).value == .number(3))
        guard case .file(let path) = resolved.entry(.peerPort).source else {
            Issue.record("not from the file: \(String(describing: resolved.entry(.peerPort)))")
            return
        }
        #expect(path.contains("roost-setting-"))
        #expect(resolved.entry(.datacenter) == .init(value: .text("dc1"), source: .byDefault))
    }

    @Test func `every row is in a list, under its own name`() throws {
        let folder = Self.repository.appendingPathComponent("Sources/Base/Settings/Rows")
        var names: [String] = []
        for file in try FileManager.default.contentsOfDirectory(atPath: folder.path) {
            let text = try String(contentsOf: folder.appendingPathComponent(file), encoding: .utf8)
            names += text.matches(of: /static let (\w+) = Setting\(/).map { String($0.1) }
        }
        #expect(names.sorted() == Setting.all.map(\.key).sorted())
    }

    @Test func `ranges end at the limits of the modules`() {
        for setting in [Setting.juteMaxBuffer, .kvMaxValueSize, .txnMaxReqLen] {
            #expect(setting.range?.upperBound == ReplicaLimits.requestBytesMax)
        }
        #expect(Setting.firstIndex.range?.upperBound == Int(Founding.firstIndexMax))
        #expect(Setting.dnsUdpAnswerLimit.range == DNSResponse.DatagramBounds.plainAnswers)
    }

    @Test(arguments: Role.allCases)
    func `every default is valid, and another role's setting is named`(_ role: Role) throws {
        for setting in Setting.all {
            let usual = [setting: GivenValue(setting.defaultValue.description, from: .flag)]
            #expect(try ResolvedSettings(layers: [usual], role: role).unusedWarning == nil)
            guard !setting.isUsed(by: role) else { continue }
            let other = [setting: GivenValue("?", from: .environment)]
            let resolved = try ResolvedSettings(layers: [other], role: role)
            #expect(resolved.unusedWarning?.hasSuffix(": \(setting.variable)") == true)
            #expect(resolved.entry(setting).value == setting.defaultValue)
        }
    }

    @Test func `pairs have commas between them only in a variable`() throws {
        let variable = try read(environment: ["ROOST_NODE_META": "b:1,a=x:y,b:2"]).resolved
        #expect(variable.pairs(.nodeMeta).map { "\($0.key) \($0.value)" } == ["a x:y", "b 2"])
        let flag = try read(flags: [.nodeMeta: "a:1,2"]).resolved
        #expect(flag.pairs(.nodeMeta).map(\.value) == ["1,2"])
        #expect(throws: ConfigurationError.self) { _ = try read(flags: [.nodeMeta: "a"]) }
        #expect(throws: ConfigurationError.self) { _ = try read(flags: [.nodeMeta: "a b:1"]) }
    }

    @Test func `a text that looks like a number stays a text`() throws {
        let resolved = try read(environment: ["ROOST_NAME": "7"]).resolved
        #expect(resolved.entry(.name) == .init(value: .text("7"), source: .environment))
    }

    @Test func `the name of a setting says whether it is a secret`() {
        #expect(Setting.all.contains { !$0.isSecret })
        #expect(!Setting.dataDir.isSecret && !Setting.name.isSecret)
    }

    /// A rejected digest is often the right one with a typo, and many people read logs.
    @Test func `what is wrong with a secret is said without it`() throws {
        let problem = #expect(throws: ConfigurationError.self) {
            _ = try read(flags: [.superDigest: "super:hush-hush"])
        }
        let text = String(describing: problem)
        #expect(text.contains("--super-digest") && text.contains("is (secret)"), "\(text)")
        #expect(!text.contains("hush"), "\(text)")
    }

    @Test func `what stands for something else is explained`() throws {
        let settings = try read(environment: ["ROOST_TICK_MILLISECONDS": "500"]).settings
        #expect(settings.meaning(of: .maxSessionTimeoutMilliseconds) == "10000 ms")
        #expect(settings.meaning(of: .name) == ProcessInfo.processInfo.hostName)
        #expect(settings.meaning(of: .datacenter) == nil)
    }

    /// A pod beside a Kubernetes Service called roost did not start.
    @Test func `variables that tell of a service called roost are not taken for settings`() throws {
        let service = [
            "ROOST_SERVICE_HOST": "10.96.0.7", "ROOST_SERVICE_PORT": "8500",
            "ROOST_SERVICE_PORT_HTTP": "8500", "ROOST_PORT": "tcp://10.96.0.7:8500",
            "ROOST_PORT_8500_TCP": "tcp://10.96.0.7:8500", "ROOST_PORT_8500_TCP_PORT": "8500",
            "ROOST_PORT_8500_TCP_ADDR": "10.96.0.7", "ROOST_DATACENTER": "dc7",
            "ROOST_HTTP_SERVICE_HOST": "10.96.0.7", "ROOST_HTTP_PORT": "tcp://10.96.0.7:9500",
        ]
        let settings = try read(environment: service).settings
        #expect(settings.datacenter == "dc7" && settings.httpPort == 8500)
        #expect(settings.warnings == [])
        for mistyped in ["ROOST_PORT", "ROOST_PORTS", "ROOST_SERVICES"] {
            let settings = try read(environment: [mistyped: "8500"]).settings
            #expect(settings.warnings.count == 1, "\(mistyped)")
        }
    }

    @Test(arguments: [
        ("127.0.0.1", "n1=10.0.0.1:8300,n2=10.0.0.2:8300,n3=10.0.0.3:8300", ["cannot reach"]),
        ("10.0.0.1", "n1=10.0.0.1:8300,n2=10.0.0.2:8300,n3=10.0.0.3:8300", []),
        ("127.0.0.1", "n1=127.0.0.1:8300,n2=127.0.0.2:8300,n3=127.0.0.3:8300", []),
        ("10.0.0.1", "n1=10.0.0.1:8300,n2=10.0.0.2:8300", ["survive no more"]),
        ("10.0.0.9", "n1=10.0.0.1:8300,n2=10.0.0.2:8300,n3=10.0.0.3:8300", ["not at 10.0.0.9"]),
        ("0.0.0.0", "n1=10.0.0.1:8300,n2=10.0.0.2:8300,n3=10.0.0.3:8300", []),
        ("10.0.0.9", "n1=n1.example.com:8300,n2=10.0.0.2:8300,n3=10.0.0.3:8300", []),
        ("127.0.0.1", "", []),
    ])
    func `a suspicious cluster is warned of`(
        _ bind: String,
        _ cluster: String,
        _ wanted: [String]
    ) throws {
        let flags: [Setting: String] = [
            .name: "n1", .bind: bind, .cluster: cluster, .peerKey: Self.key,
        ]
        let warnings = try read(flags: flags).settings.warnings
        #expect(warnings.count == wanted.count)
        for (warning, part) in zip(warnings, wanted) { #expect(warning.contains(part)) }
    }

    /// With a default of deny an operator took the cluster for closed, and nothing said otherwise.
    @Test(
        arguments: [
            ([:], false), ([.aclEnabled: "true"], true), ([.bind: "0.0.0.0"], true),
            ([.bind: "0.0.0.0", .peerKey: key], false),
            ([.bind: "::", .peerKeyFile: "key"], false),
            ([.bind: "0.0.0.0", .peerKey: key, .peerKeyVerifyIncoming: "false"], true),
            ([.bind: "0.0.0.0", .peerTls: "dial"], true),
            ([.bind: "::", .peerTls: "require"], false),
            ([.bind: "0.0.0.0", .peerTls: "dial", .peerKey: key], false),
        ] as [([Setting: String], Bool)]
    )
    func `an open peer port is named`(_ flags: [Setting: String], _ isNamed: Bool) throws {
        let files: [Setting: String] = [.tlsCa: "ca", .tlsCert: "certificate", .tlsKey: "key"]
        let settings = try read(flags: flags.merging(files) { given, _ in given }).settings
        #expect(settings.warnings.contains { $0.hasPrefix("the peer port is open") } == isNamed)
        #expect(settings.commonWarnings == [])
    }

    /// A server without any credential joined a cluster that denied by default, and got all data.
    @Test(
        arguments: [
            ([:], true), ([.peerTls: "dial"], true), ([.peerKeyVerifyOutgoing: "false"], true),
            ([.bind: "127.0.0.1"], false), ([.peerKey: key], false), ([.peerTls: "require"], false),
            ([.peerKeyVerifyIncoming: "false"], false),
        ] as [([Setting: String], Bool)]
    )
    func `deny needs a closed peer port`(_ given: [Setting: String], _ isRefused: Bool) throws {
        func refuses(_ policy: String, in cluster: ACLMode) throws -> Bool {
            let usual: [Setting: String] = [
                .tlsCa: "ca", .tlsCert: "certificate", .tlsKey: "key", .bind: "0.0.0.0",
                .aclEnabled: "true", .aclDefaultPolicy: policy, .join: "10.0.0.2",
            ]
            let settings = try read(flags: given.merging(usual) { given, _ in given }).settings
            return (try? settings.checkAccess(cluster: Protection(acls: cluster))) == nil
        }
        #expect(try refuses("deny", in: .off) == isRefused)
        #expect(try refuses("allow", in: .deny) == isRefused)
        #expect(try !refuses("allow", in: .allow))
    }

    @Test func `a port that the others do not know is warned of`() throws {
        let cluster = "n1=10.0.0.1:8300,n2=10.0.0.2:8300,n3=10.0.0.3:8300"
        let warnings = try read(
            flags: [
                .name: "n1", .bind: "10.0.0.1", .peerPort: "8301", .cluster: cluster,
                .peerKey: Self.key,
            ]
        ).settings.warnings
        #expect(warnings.count == 1 && warnings[0].contains("8301"))
    }

    @Test(
        arguments: [
            (.name, "my node", "DNS"), (.datacenter, "eu.west", "DNS"),
            (.advertise, "0.0.0.0", "other machines"), (.advertise, "n1:8300", "without a scheme"),
            (.clientBind, "127.0.0.1:8500", "own setting"),
            (.bind, "127.0.0.1,::1", "--client-bind"),
            (.join, "n1:8500", "n1:8300"), (.retryJoin, "n1,n2:2181", "n2:8300"),
            (.join, "http://n1:8300", "without a scheme"), (.join, "192.0.2.1", "--bind"),
            (.dnsRecursors, "0.0.0.0:53", "DNS server"), (.dnsAltDomain, "dc1.consul", "with dc1"),
            (.fourLetterWords, "srvr,rouk", "rouk"), (.enableScriptChecks, "true", "without ACLs"),
            (.maxSessionTimeoutMilliseconds, "60", "which is 60"),
            (.dnsDomain, "a b", "labels"), (.httpPort, "8600", "--http-port is"),
        ] as [(Setting, String, String)]
    )
    func `a value that cannot work loads with a warning`(
        _ setting: Setting,
        _ value: String,
        _ advice: String
    ) throws {
        let warnings = try read(flags: [setting: value]).settings.commonWarnings
        #expect(warnings.count == 1 && warnings[0].contains(advice), "\(warnings)")
    }

    @Test func `unusual values that work get no warning`() throws {
        let flags: [Setting: String] = [
            .name: "zk_1.example.com", .datacenter: "EU-1", .clientBind: "[::1],fe80::1%lo",
            .retryJoin: "n1.example.com.:8301,[::1]:8300", .fourLetterWords: "*",
        ]
        #expect(try read(flags: flags).settings.commonWarnings == [])
    }

    @Test func `services and checks that cannot work load with warnings`() throws {
        let file = """
            {"services": [{"name": "a.b", "port": 70000, "check": {"tcp": "a", "interval": "1s"}},
                          {"name": "web", "port": 80, "check": {"tcp": ":80", "interval": "1s"}}],
             "checks": [{"name": "c", "http": "localhost/health", "interval": "1s"}]}
            """
        let warnings = try read(file: file).settings.commonWarnings
        #expect(warnings.count == 4)
        for (warning, advice) in zip(warnings, ["HOST:PORT", "DNS", "65535", "http://"]) {
            #expect(warning.contains(advice))
        }
    }
}
