import Bytes
import LogCommands
import Testing

@testable import StateMachine

@Suite struct ObjectTests {
    private let state: StateFixture
    private let session: ByteString = "11111111-1111-1111-1111-111111111111"

    init() throws {
        state = try StateFixture()
        for level in [ClusterLevel.two, .three, .four] {
            try state.apply(.raiseLevel(.init(to: level)))
        }
    }

    /// Also checks the references between the records.
    @discardableResult
    private func run(_ command: ObjectCommand) throws -> ObjectOutcome? {
        let outcome = try state.consul(.object(command))
        #expect(try state.read { view in try view.objectFlaws() } == [])
        return if case .object(let outcome) = outcome { outcome } else { nil }
    }

    private func query(
        _ name: ByteString,
        alias: ByteString? = nil,
        session: ByteString = ""
    ) -> StoredObject {
        StoredObject(.preparedQuery, name: name, value: [1], alias: alias, session: session)
    }

    private func names(_ kind: ObjectKind = .preparedQuery) throws -> [ByteString] {
        try state.read { view in try view.objects(kind) }.map(\.object.name)
    }

    @Test func `nothing is stored below level four`() throws {
        let older = try StateFixture()
        #expect(try older.consul(.object(.set(query("a")))) == .object(.refused(.needsLevel(.one))))
    }

    @Test func `a write keeps the CreateIndex, and the table's index survives a deletion`() throws {
        try run(.set(query("a")))
        let created = state.index
        try run(.set(query("A")))
        #expect(state.changes == [.object(.preparedQuery)])
        let record = try state.read { view in try view.object(.preparedQuery, name: "a") }
        #expect(record == ObjectRecord(query("A"), createIndex: created, modifyIndex: state.index))
        try run(.delete(.preparedQuery, name: "a"))
        let deleted = state.index
        #expect(try run(.delete(.preparedQuery, name: "a")) == .done && state.changes.isEmpty)
        let table = try state.read { view in try view.objectTable(.preparedQuery) }
        #expect(table == ObjectTable(index: deleted, count: 0))
        #expect(try state.read { view in try view.objectTable(.event) } == ObjectTable())
    }

    @Test func `conditions are about the object that has the name`() throws {
        #expect(try run(.set(query("a"), if: .index(3))) == .conditionFailed)
        #expect(try run(.set(query("a"), if: .alias(nil))) == .conditionFailed)
        #expect(try run(.set(query("a", alias: "x"), if: .index(0))) == .done)
        let written = state.index
        #expect(try run(.set(query("a"), if: .index(0))) == .conditionFailed)
        #expect(try run(.delete(.preparedQuery, name: "a", if: .alias("y"))) == .conditionFailed)
        #expect(try run(.set(query("a", alias: "y"), if: .index(written))) == .done)
        #expect(try run(.delete(.preparedQuery, name: "a", if: .alias("y"))) == .done)
        #expect(try names() == [])
    }

    @Test func `an alias belongs to one object, until that gives it up`() throws {
        try run(.set(query("a", alias: "Web")))
        #expect(try run(.set(query("b", alias: "wEB"))) == .refused(.aliasTaken("wEB")))
        #expect(try run(.set(query("b", alias: "A"))) == .refused(.aliasIsName("A")))
        try run(.set(query("a", alias: "")))
        #expect(try run(.set(query("b", alias: "web"))) == .done)
        let found = try state.read { view in try view.object(.preparedQuery, alias: "") }
        #expect(found?.object.name == "a")
    }

    @Test func `the end of a session deletes what it still owns`() throws {
        #expect(try run(.set(query("a", session: session))) == .refused(.invalidSession(session)))
        try state.register("n1")
        try state.openConsulSession(session)
        let longest = ByteString([UInt8](repeating: 0x61, count: ObjectLimits.nameBytesMax))
        #expect(try run(.set(query(longest, alias: "x", session: session))) == .done)
        try run(.set(query("b", session: session)))
        try run(.set(query("b")))
        _ = try state.consul(.destroyConsulSession(DestroyConsulSession(id: session)))
        #expect(state.changes.contains(.object(.preparedQuery)))
        #expect(try names() == ["b"])
        #expect(try run(.set(query("c", alias: "x"))) == .done)
    }

    @Test func `a full kind refuses new objects, or drops its oldest`() throws {
        for name: ByteString in ["c", "a", "b"] {
            try run(.set(StoredObject(.event, name: name, value: []), capacity: .newest(2)))
        }
        #expect(try names(.event) == ["a", "b"])
        try run(.set(query("a"), capacity: .atMost(1)))
        #expect(try run(.set(query("a"), capacity: .atMost(1))) == .done)
        #expect(try run(.set(query("b"), capacity: .atMost(1))) == .refused(.tooMany(countMax: 1)))
        let count = ObjectLimits.nameBytesMax + 1
        let long = ByteString([UInt8](repeating: 0x61, count: count))
        #expect(try run(.set(query(long))) == .refused(.nameTooLong(bytes: count)))
    }
}
