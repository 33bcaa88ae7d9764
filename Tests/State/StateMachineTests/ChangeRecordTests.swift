import Bytes
import ChangeRecords
import LogCommands
import SeededRandom
import StateMachine
import Testing

@Suite struct ChangeRecordTests {
    private func recordingState(previousBefore: UInt64 = 0) throws -> StateFixture {
        let state = try StateFixture()
        state.machine.recording = Machine.Recording(previousBefore: previousBefore)
        return state
    }

    private func records(
        of command: Command,
        in state: StateFixture,
        header: CommandHeader? = nil
    ) throws -> [UInt8] {
        state.index += 1
        let payload = command.encode(header ?? state.header())
        let entry = CommittedEntry(index: state.index, term: 1, payload: payload)
        return try state.machine.apply([entry]).records
    }

    private func events(in records: [UInt8]) throws -> [ChangeEvent] {
        try RecordReader.events(in: records.rawSpan)
    }

    /// They pass through all levels.
    private func randomEntries(_ commands: RandomCommands) -> [CommittedEntry] {
        let raises: [UInt64: ClusterLevel] = [300: .two, 600: .three, 800: .four]
        return (1...UInt64(1_200)).map { index in
            commands.isAtLevelFour = index > 800
            let raise = raises[index].map { Command.raiseLevel(RaiseLevel(to: $0)) }
            let payload = raise?.encode(CommandHeader()) ?? commands.payload()
            return CommittedEntry(index: index, term: 1, payload: payload)
        }
    }

    @Test func `the records of random commands reproduce the state after each of them`() throws {
        let commands = RandomCommands(random: SeededGenerator(suite: "ChangeRecordTests"))
        let state = try StateFixture()
        var mirror = try StateMirror(state)
        var met: Set<String> = []
        for entry in randomEntries(commands) {
            let before = entry.index - entry.index % 20
            state.machine.recording = Machine.Recording(previousBefore: before)
            let events = try events(in: state.machine.apply([entry]).records)
            try #require(events.map { Int($0.ordinal) } == Array(events.indices))
            for event in events {
                try mirror.apply(event, previousBefore: before)
                switch event.subject {
                case .key: met.insert("key \(event.action)")
                case .znode: met.insert("znode \(event.action)")
                case .service: met.insert("service \(event.action)")
                }
            }
            try #require(try mirror == StateMirror(state), "entry \(entry.index)")
        }
        #expect(met.count == 8, "each action of each kind: \(met)")
    }

    @Test func `batching changes no record, and recording nothing else`() throws {
        let commands = RandomCommands(random: SeededGenerator(suite: "ChangeRecordTests"))
        let single = try recordingState(previousBefore: 500)
        let batched = try recordingState(previousBefore: 500)
        let plain = try StateFixture()
        var rest = randomEntries(commands)[...]
        while !rest.isEmpty {
            let entries = Array(rest.prefix(commands.pick([1, 2, 7, 40])))
            rest = rest.dropFirst(entries.count)
            var batch = try batched.machine.apply(entries)
            let alone = try entries.flatMap { try single.machine.apply([$0]).records }
            try #require(batch.records == alone)
            batch.records = []
            try #require(try batch == plain.machine.apply(entries))
        }
        #expect(try batched.dump() == plain.dump())
    }

    @Test func `a record names its author, and nothing secret`() throws {
        let state = try recordingState()
        try state.openSession()
        var header = state.header(session: StateFixture.session)
        header.client = .ipv6(high: 0xfd00 << 48, low: 1, port: 9)
        header.token = UUIDValue(high: 1, low: 2)
        let identities = IdentityList([
            Identity(scheme: "digest", id: "ann:V28q/NynI4JI3Rk54h0r8O5kMug="),
            // What the credential "password", without a user, becomes.
            Identity(scheme: "digest", id: "password:W6ph5Mm5Pz8GgiULbPgzG37mj9g="),
            Identity(scheme: "x509", id: "CN=a:b"),
        ])
        for path in ["/first", "/remembered"] as [ByteString] {
            let create = Command.createZnode(CreateOperation(path: path, data: nil), identities)
            let bytes = try records(of: create, in: state, header: header)
            let event = try #require(try events(in: bytes).first)
            #expect(event.author.identities.map(\.id) == ["ann", "", "CN=a:b"])
            #expect(event.author.client == header.client && event.author.token == header.token)
            #expect(event.author.session == header.session && event.timeMilliseconds == state.time)
        }
    }

    @Test func `what changes nothing has no record`() throws {
        let state = try recordingState()
        let node = NodeDefinition(id: "", name: "n1", address: "10.0.0.1")
        let commands: [Command] = [
            .key(KeyOperation(verb: .set, key: "a", value: [1])),
            .register(Register(node: node, service: state.web(), checks: [state.check("c")])),
        ]
        for command in commands {
            #expect(try events(in: records(of: command, in: state)).count == 1)
            #expect(try records(of: command, in: state) == [])
        }
    }

    @Test func `a node's check is stored once for all its instances`() throws {
        let state = try recordingState()
        try state.register("n1", checks: [state.check("disk")])
        for number in 0..<40 {
            try state.register("n1", service: state.web(ByteString("w\(number)")))
        }
        let output = ByteString(String(repeating: "o", count: 4_000))
        let update = UpdateCheck(node: "n1", checkID: "disk", status: .warning, output: output)
        let bytes = try records(of: .updateCheck(update), in: state)
        #expect(try events(in: bytes).count == 40)
        #expect(bytes.count < 8_000)
    }

    @Test func `an entry beyond the limit is a marker, unless it is rolled back`() throws {
        let state = try recordingState()
        for number in 0..<50 { try state.key(.set, "big/\(number)", "v") }
        state.machine.recording?.limits.changeBytesMax = 100
        let value = [UInt8](repeating: 1, count: 1_000)
        let set = Command.key(KeyOperation(verb: .set, key: "other", value: value))
        #expect(try events(in: records(of: set, in: state)).count == 1)
        let delete = TransactionOperation.key(.init(verb: .deleteTree, key: "big/"))
        let fails = TransactionOperation.key(.init(verb: .checkNotExists, key: "other"))
        #expect(try records(of: .transaction(Transaction([delete, fails])), in: state) == [])
        let bytes = try records(of: .transaction(Transaction([delete])), in: state)
        var cursor = StreamCursor(selector: .key("big/7"), after: .init(index: state.index - 1))
        let progress = try cursor.read(bytes.rawSpan, covering: 1...state.index) { _ in
            true
        } deliver: { _, _ in
            true
        }
        #expect(progress == .notKept(index: state.index))
        #expect(try state.tree("").keys == ["other"])
    }
}
