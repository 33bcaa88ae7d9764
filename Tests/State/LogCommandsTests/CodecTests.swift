import Bytes
import LogCommands
import Testing

@Suite struct CodecTests {
    static let identities = IdentityList([Identity(scheme: "digest", id: "a:b")])
    static let header = CommandHeader(
        timeMilliseconds: 1_700_000_000_123,
        session: SessionID(-5),
        connection: 9,
        client: .ipv6(high: 1, low: 2, port: 77)
    )

    /// One command of every kind.
    static let commands = earlierCommands + aclCommands.map { Command.acl($0) }

    private static let earlierCommands: [Command] =
        znodes
        + KeyVerb.allCases.map { verb in
            .key(
                KeyOperation(
                    verb: verb,
                    key: "k",
                    value: [1, 2],
                    flags: UInt64.max,
                    index: 3,
                    session: "s"
                )
            )
        } + consul

    static let znodes: [Command] = [
        .createSession(CreateSession(timeoutMilliseconds: -1, password: [1, 2])),
        .attachSession(AttachSession(timeoutMilliseconds: 5, password: [])),
        .closeSession(CloseSession(expired: true, term: 8)),
        .createZnode(
            CreateOperation(
                path: "/a",
                data: nil,
                flags: 6,
                request: .timeToLive(milliseconds: 12)
            ),
            identities
        ),
        .createZnode(
            CreateOperation(
                path: "/a",
                data: [],
                request: .revival(ZnodeRevival(owner: .min, version: 3, sequence: .max))
            ),
            .none
        ),
        .deleteZnode(DeleteOperation(path: "/a", version: 3), .none),
        .setData(SetDataOperation(path: "/a", data: [], version: -1), identities),
        .setACL(SetACLOperation(path: "/a", acl: [.open], version: 2), identities),
        .checkVersion(CheckOperation(path: "/a"), .none),
        .multi(
            [
                .create(CreateOperation(path: "/a", data: [1], request: .container)),
                .delete(DeleteOperation(path: "/b")),
                .setData(SetDataOperation(path: "/c", data: nil)),
                .check(CheckOperation(path: "/d")),
            ],
            identities
        ),
        .deleteContainer(path: "/c"),
        .expireZnode(path: "/t"),
        .deleteZnodeTree(DeleteTreeOperation(path: "/t", countMax: 100), identities),
    ]

    static let service = ServiceDefinition(
        kind: "k",
        id: "i",
        name: "n",
        tags: ["a", "b"],
        address: "x",
        taggedAddresses: [TaggedAddress(name: "lan", address: "y", port: 4)],
        port: 80,
        metadata: [],
        enableTagOverride: true,
        proxy: [1],
        connect: [2]
    )

    static let check = CheckDefinition(
        node: "n",
        id: "c",
        status: .warning,
        serviceTags: [],
        ttlMilliseconds: 5,
        deregisterAfterMilliseconds: 6
    )

    static let consul: [Command] = [
        .transaction(
            Transaction([
                .key(KeyTransactionOperation(verb: .checkIndex, key: "k", index: 4)),
                .node(.set, NodeDefinition(name: "n", metadata: []), index: 1),
                .service(.delete, node: "n", service, index: 2),
                .check(.setIfUnchanged, check, index: 3),
            ])
        ),
        .createConsulSession(
            CreateConsulSession(
                SessionDefinition(
                    id: "s",
                    node: "n",
                    nodeChecks: [],
                    serviceChecks: [ServiceCheckReference(id: "c")],
                    behavior: .delete,
                    ttlText: "10s",
                    ttlMilliseconds: 10_000
                )
            )
        ),
        .destroyConsulSession(DestroyConsulSession(id: "s", expired: true, term: 2)),
        .register(
            Register(
                node: NodeDefinition(name: "n"),
                skipNodeUpdate: true,
                service: service,
                checks: [check]
            )
        ),
        .deregister(Deregister(node: "n", serviceID: "s", checkID: "c")),
        .updateCheck(UpdateCheck(node: "n", checkID: "c", status: .passing, output: "o")),
        .changeService(ServiceCommandTests.registration),
        .reapTombstones(ReapTombstones(throughIndex: UInt64.max)),
        .admitMember(AdmitMember(least: 4, name: "n4", address: "h:8300", directoryID: "i")),
        .dismissMember(RemoveMember(node: 4)),
        .raiseLevel(RaiseLevel(to: ClusterLevel(7))),
        .restore(RestoreCommand(id: 9, .begin(.consul, summary: [1, 2]))),
        .restore(
            RestoreCommand(
                id: 9,
                .begin(.everything, summary: [1], RestoreTerms(cluster: "c", revivesTokens: true))
            )
        ),
        .restore(RestoreCommand(id: 9, .begin(.zooKeeper, summary: [1], decidedTerms))),
        .restore(RestoreCommand(id: 9, .stage(number: 3, rows: Array("hush".utf8)))),
        .restore(RestoreCommand(id: 9, .finish(pieceCount: 4))),
        .restore(RestoreCommand(id: 9, .abandon(ifPieceCount: nil))),
        .restore(RestoreCommand(id: 9, .abandon(ifPieceCount: 0))),
        .changeEnsemble(.setRole(node: 4, isObserver: true)),
        .changeProtection(.declare(Protection(acls: .deny), member: 2, voters: [1, 2, 300])),
        .changeProtection(.lower(to: Protection(zooKeeper: RequiredSchemes(names: ["x509"])))),
        .object(.set(StoredObject(.event, name: "e", value: [1]), capacity: .newest(256))),
        .object(
            .set(
                StoredObject(.preparedQuery, name: "q", value: [], alias: "", session: "s"),
                if: .alias("old")
            )
        ),
        .object(.delete(.configEntry, name: "mesh/mesh", if: .index(7))),
        .recordCluster(
            RecordCluster(
                level: .three,
                id: "c",
                members: [.init(node: 2, name: "n2", address: "h:8300", directoryID: "i")]
            )
        ),
        .initializeTokens(InitializeTokens(accessor: "a", secret: "hush")),
        .bootstrapTokens(BootstrapTokens(token: token, resetIndex: 7)),
        .setToken(SetToken(token, isNew: true)),
        .deleteToken(DeleteToken(accessor: "a")),
    ]

    private static var aclCommands: [ACLCommand] {
        let identities = [ACLIdentity(.service, name: "web", datacenters: ["dc1"])]
        var linked = token
        linked.links.identities = identities
        (linked.expiresAt, linked.authMethod) = (7, "m")
        var method = AuthMethodDefinition(name: "m", type: "jwt")
        method.config = "hush"
        let role = RoleDefinition(id: "r", name: "r", identities: identities)
        return [
            .writeToken(WriteToken(linked, isNew: true, roles: [.id("r")], ttlMilliseconds: 9)),
            .setPolicy(.readOnly, isNew: false), .setAuthMethod(method, isNew: true),
            .setRole(role, policies: [.name("p")], isNew: true),
            .setBindingRule(BindingRuleDefinition(id: "b", authMethod: "m"), isNew: true),
            .delete(.role, id: "r"), .reapTokens,
        ]
    }

    private static let token = TokenDefinition(
        accessor: "a",
        secret: "hush",
        description: "d",
        policies: [TokenDefinition.management, "p"],
        isLocal: true
    )

    @Test(arguments: commands)
    func `no secret is in a summary`(_ command: Command) throws {
        let payload = command.encode(Self.header)
        let fields = try CommandSummary(decoding: payload.rawSpan).fields
        #expect(!fields.contains { $0.value.contains("hush") })
        // The first 16 bits of the SHA-256; more would let a short secret be guessed and confirmed.
        let hashes = fields.filter { $0.name == "secretHash" }.map(\.value)
        #expect(hashes.allSatisfy { $0 == "dc83" })
        if case .initializeTokens = command { #expect(hashes.count == 1) }
    }

    @Test func `there is a command of every kind here`() {
        #expect(Set(Self.commands.map(\.kind)) == Set(CommandKind.allCases))
    }

    @Test(arguments: commands)
    func `a command is read back as it was written`(_ command: Command) throws {
        let payload = command.encode(Self.header)
        let decoded = try Command.decode(payload.rawSpan)
        #expect(decoded.header == Self.header && decoded.command == command)
        let summary = try CommandSummary(decoding: payload.rawSpan)
        #expect(summary.kind == command.kind && summary.client == "[::1:0:0:0:2]:77")
    }

    @Test(arguments: commands)
    func `a command cut anywhere, or with more behind it, is refused`(_ command: Command) {
        let payload = command.encode(Self.header)
        for count in 0..<payload.count {
            let cut = Array(payload.prefix(count))
            #expect(throws: CommandError.self) { _ = try Command.decode(cut.rawSpan) }
        }
        let longer = payload + [0]
        #expect(throws: CommandError.trailingBytes(offset: payload.count, count: 1)) {
            _ = try Command.decode(longer.rawSpan)
        }
    }

    @Test(arguments: commands)
    func `damage anywhere is an error or another command, never a trap`(_ command: Command) {
        let payload = command.encode(Self.header)
        var refused = 0
        for position in payload.indices {
            for value in [UInt8(0), 1, 0x7f, 0x80, 0xff] {
                var damaged = payload
                damaged[position] = value
                do { _ = try Command.decode(damaged.rawSpan) } catch { refused += 1 }
            }
        }
        #expect(refused > 0)
    }

    @Test func `the leader's stamp changes the time and nothing else`() throws {
        let command = Command.deleteContainer(path: "/x")
        var payload = command.encode(Self.header)
        CommandHeader.stamp(&payload, timeMilliseconds: -2)
        var expected = Self.header
        expected.timeMilliseconds = -2
        let decoded = try Command.decode(payload.rawSpan)
        #expect(decoded.header == expected && decoded.command == command)
    }

    @Test func `a token's accessor is in the header, whose format is then the second`() throws {
        let text = "b6251bce-3eed-5bfd-8e06-b84f693bf9b7"
        var header = Self.header
        header.token = UUIDValue(Array(text.uppercased().utf8))
        let command = Command.deleteContainer(path: "/x")
        let (plain, payload) = (command.encode(Self.header), command.encode(header))
        #expect(plain[0] == 1 && payload[0] == 2 && payload.count == plain.count + 16)
        #expect(try Command.decode(payload.rawSpan).header == header)
        let summary = try CommandSummary(decoding: payload.rawSpan)
        #expect(summary.token == text)
        #expect(CommandHeader.time(of: payload.rawSpan) == Self.header.timeMilliseconds)
        for count in 0..<payload.count {
            let cut = Array(payload.prefix(count))
            #expect(throws: CommandError.self) { _ = try Command.decode(cut.rawSpan) }
        }
    }

    @Test(arguments: commands)
    func `at level 2 a command has another format`(_ command: Command) throws {
        var header = Self.header
        header.level = .two
        let payload = command.encode(header)
        let decoded = try Command.decode(payload.rawSpan)
        #expect(payload[0] == 3 && decoded.header == header && decoded.command == command)
        header.token = UUIDValue(high: 1, low: 2)
        #expect(command.encode(header)[0] == 4)
    }

    @Test func `a header without a level drops no optional field, and changes no other format`()
        throws
    {
        var (node, service) = (NodeDefinition(name: "n"), Self.service)
        var check = CheckDefinition(node: "n", id: "c")
        var token = TokenDefinition(accessor: "a", secret: "s")
        var session = SessionDefinition(id: "s", node: "n")
        let plain = node
        #expect(Register(node: plain, checks: [check]).encode(CommandHeader())[0] == 1)
        (node.optional[99], service.optional[99], check.optional[99]) = ("a", "b", "c")
        (token.optional[99], session.optional[99]) = ("d", "e")
        let commands: [Command] = [
            .register(Register(node: node)), .register(Register(node: plain, service: service)),
            .register(Register(node: plain, checks: [check])),
            .transaction(Transaction([.node(.set, node, index: 0)])),
            .transaction(Transaction([.service(.set, node: "n", service, index: 0)])),
            .transaction(Transaction([.check(.set, check, index: 0)])),
            .createConsulSession(CreateConsulSession(session)),
            .bootstrapTokens(BootstrapTokens(token: token)),
        ]
        for command in commands {
            #expect(try Command.decode(command.encode(CommandHeader()).rawSpan).command == command)
        }
    }

    @Test func `optional fields are sorted, kept and checked`() throws {
        var service = Self.service
        service.optional[300] = "last"
        service.optional[7] = ""
        service.locality = Locality(region: "eu", zone: "")
        service.optional[7] = "seven"
        let command = Command.register(Register(node: NodeDefinition(name: "n"), service: service))
        var header = Self.header
        header.level = .two
        #expect(try Command.decode(command.encode(header).rawSpan).command == command)
        var writer = ByteWriter()
        service.optional.encode(into: &writer)
        #expect(try OptionalFields(decoding: writer.bytes.rawSpan) == service.optional)
        service.optional[300] = nil
        #expect(service.optional[300] == nil && service.optional[7] == "seven")
        for invalid: [UInt8] in [[1], [1, 2, 0], [2, 0, 1, 0], [1, 0, 1, 0]] {
            #expect(throws: BytesError.self) { try OptionalFields(decoding: invalid.rawSpan) }
        }
    }

    @Test func `a UUID is written as it is read`() {
        let text = Array("b6251bce-3eed-5bfd-8e06-b84f693bf9b7".utf8)
        let value = UUIDValue(high: 0xb625_1bce_3eed_5bfd, low: 0x8e06_b84f_693b_f9b7)
        #expect(value.text == text && UUIDValue(text) == value)
        let zero = UUIDValue(high: 0, low: 1)
        #expect(zero.text == Array("00000000-0000-0000-0000-000000000001".utf8))
    }

    @Test(arguments: [
        "", "b6251bce", "b6251bce-3eed-5bfd-8e06-b84f693bf9b",
        "b6251bce-3eed-5bfd-8e06-b84f693bf9b77",
        "b6251bce03eed-5bfd-8e06-b84f693bf9b7", "b6251bce-3eed-5bfd-8e06-b84f693bf9bg",
        "b6251bc--3eed-5bfd-8e06-b84f693bf9b7",
    ])
    func `what is no UUID is told from one`(_ text: String) {
        #expect(UUIDValue(Array(text.utf8)) == nil)
    }

    @Test func `newer formats and unknown kinds are errors of their own`() {
        var payload = Command.deleteContainer(path: "/x").encode(Self.header)
        payload[1] = 99
        #expect(throws: CommandError.unknownKind(99)) { _ = try Command.decode(payload.rawSpan) }
        payload[0] = 7
        #expect(throws: CommandError.unknownFormat(version: 7)) {
            _ = try Command.decode(payload.rawSpan)
        }
    }

    @Test func `the encoders for slices write what the commands write`() {
        let create = CreateOperation(path: "/a", data: [1, 2], flags: 3)
        let path: [UInt8] = Array("/a".utf8)
        let data: [UInt8] = [1, 2]
        let open = ACLCodec.open
        #expect(
            ZnodeEncoder.create(
                Self.header,
                identities: Self.identities,
                path: path.rawSpan,
                data: data.rawSpan,
                acl: open.rawSpan,
                flags: 3
            ) == Command.createZnode(create, Self.identities).encode(Self.header)
        )
        let set = SetDataOperation(path: "/a", data: nil, version: 4)
        #expect(
            ZnodeEncoder.setData(
                Self.header,
                identities: .none,
                path: path.rawSpan,
                data: nil,
                version: 4
            ) == Command.setData(set, .none).encode(Self.header)
        )
    }

    @Test func `only what makes the state smaller frees room`() {
        let freeing = Self.commands.filter { Command.freesRoom($0.encode(Self.header)) }
        #expect(
            Set(freeing.map(\.kind)) == [
                .expireZnode, .deleteZnodeTree, .abandonRestore,
                .closeSession, .deleteZnode, .deleteContainer, .deleteKey, .deleteKeyTree,
                .deleteKeyIfUnchanged, .destroyConsulSession, .deregister, .reapTombstones,
                .deleteToken, .deleteACLObject, .deleteObject,
            ]
        )
        let multi = Command.multi([.delete(DeleteOperation(path: "/a"))], .none)
        #expect(Command.freesRoom(multi.encode(Self.header)))
        #expect(!Command.freesRoom([]))
    }

    @Test func `an IPv4-mapped address is the IPv4 address`() {
        let mapped = ClientAddress.ipv6(high: 0, low: 0xffff_7f00_0001, port: 5)
        #expect(mapped == .ipv4(0x7f00_0001, port: 5) && mapped.host == "127.0.0.1")
    }

    @Test(
        "addresses are read and shown as the system writes them",
        arguments: [
            ("127.0.0.1", "127.0.0.1:5"), ("::ffff:127.0.0.1", "127.0.0.1:5"), ("::1", "[::1]:5"),
            ("::", "[::]:5"), ("fe80::1%eth0", "[fe80::1]:5"), ("2001:db8::", "[2001:db8::]:5"),
            ("2001:db8:0:1:1:1:1:1", "[2001:db8:0:1:1:1:1:1]:5"),
            ("2001:0:0:1:0:0:0:1", "[2001:0:0:1::1]:5"), ("", ""), ("1.2.3", ""),
            ("1:2:3:4:5:6:7", ""), ("1:2:3:4:5:6:7:8:9", ""), ("12345::", ""), ("/run/socket", ""),
        ]
    )
    func addresses(_ text: String, _ endpoint: String) {
        #expect(ClientAddress(text: text, port: 5).endpoint == endpoint)
    }
}

private var decidedTerms: RestoreTerms {
    var terms = RestoreTerms(cluster: "c")
    terms.decision = RestoreDecision(foreignIndex: 1 << 40, condition: [1, 2, 3])
    return terms
}
