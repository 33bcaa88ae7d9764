import Backup
import ByteStreams
import Bytes
import Crypto
import Foundation
import Import
import LMDB
import LogCommands
import StateMachine

/// A value of MessagePack, as a test writes Consul's records.
indirect enum Packed {
    case text(String)
    case number(Int)
    case flag(Bool)
    case list([Packed])
    case map([(String, Packed)])
    case bytes([UInt8])
    /// Encoded already.
    case raw([UInt8])

    var encoded: [UInt8] {
        func head(_ marker: UInt8, _ count: Int) -> [UInt8] {
            var writer = ByteWriter()
            writer.integer(marker)
            writer.integer(UInt32(count))
            return writer.bytes
        }
        switch self {
        case .text(let text): return Packed.bytes(Array(text.utf8)).encoded
        case .bytes(let bytes): return head(0xdb, bytes.count) + bytes
        case .flag(let flag): return [flag ? 0xc3 : 0xc2]
        case .raw(let bytes): return bytes
        case .list(let values): return head(0xdd, values.count) + values.flatMap(\.encoded)
        case .map(let pairs):
            return head(0xdf, pairs.count) + pairs.flatMap { Packed.text($0).encoded + $1.encoded }
        case .number(let number):
            var writer = ByteWriter()
            writer.integer(Int64(number))
            return [0xd3] + writer.bytes
        }
    }
}

extension Packed: ExpressibleByStringLiteral, ExpressibleByIntegerLiteral,
    ExpressibleByBooleanLiteral, ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral
{
    init(stringLiteral value: String) { self = .text(value) }
    init(integerLiteral value: Int) { self = .number(value) }
    init(booleanLiteral value: Bool) { self = .flag(value) }
    init(arrayLiteral values: Packed...) { self = .list(values) }
    init(dictionaryLiteral pairs: (String, Packed)...) { self = .map(pairs) }
}

/// A snapshot of Consul, imported into a temporary state.
final class ConsulScene {
    let report: ImportReport
    private let scratch: ScratchState

    /// Written by `test_import_consul.py --record`.
    static func recorded(_ version: String) throws -> [UInt8] {
        let tests = URL(fileURLWithPath: #filePath).resolvingSymlinksInPath()
            .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        return Array(
            try Data(
                contentsOf: tests.appendingPathComponent("Live/Recorded/consul/\(version).snap")
            )
        )
    }

    static func state(_ records: [(type: UInt8, value: Packed)]) -> [UInt8] {
        let header: Packed = ["LastIndex": 100]
        return header.encoded + records.flatMap { [$0.type] + $0.value.encoded }
    }

    static func member(_ name: String, _ bytes: [UInt8]) -> [UInt8] {
        TarHead(name: name, size: bytes.count).encoded(seconds: 0) + bytes
            + [UInt8](repeating: 0, count: ArchiveLayout.padding(after: bytes.count))
    }

    /// The tar, without gzip.
    static func archive(_ state: [UInt8], index: UInt64 = 100) -> [UInt8] {
        let head = Array(#"{"Version":1,"ID":"2-100-1700000000000","Index":\#(index)}"#.utf8)
        let sums = ArchiveLayout.sums(
            head: Array(SHA256.hash(data: head)),
            state: Array(SHA256.hash(data: state))
        )
        return member("meta.json", head) + member("state.bin", state) + member("SHA256SUMS", sums)
    }

    init(_ file: [UInt8]) throws {
        let path = FileManager.default.temporaryDirectory.path + "/roost-consul-\(UUID())"
        // The state stays mapped.
        defer { try? FileManager.default.removeItem(atPath: path) }
        let scratch = try ScratchState(at: path)
        report = try scratch.fill(from: "a.snap") { job throws(ImportError) in
            try ConsulImport.fill(job, from: MemorySource(file, path: "a.snap"))
        }
        self.scratch = scratch
    }

    convenience init(records: [(type: UInt8, value: Packed)]) throws {
        try self.init(Self.archive(Self.state(records)))
    }

    /// Why the file is not imported.
    static func failure(_ file: [UInt8]) throws -> SourceError? {
        do { _ = try ConsulScene(file) } catch ImportError.source(let error) { return error }
        return nil
    }

    func read<Value>(_ body: (borrowing StateView) throws -> Value) throws -> Value {
        let reading = try ReadTransaction(scratch.environment)
        return try body(StateView(reading.reader, tables: scratch.tables))
    }

    func key(_ name: ByteString) throws -> KeyRecord? {
        try read { view in
            let bytes = name.bytes
            guard let entry = try view.key(bytes.rawSpan) else { return nil }
            return try view.record(of: entry)
        }
    }

    func token(_ secret: ByteString) throws -> TokenRecord? {
        try read { try $0.token(secret: secret) }
    }

    func resolved(_ secret: ByteString, allowsByDefault: Bool = false) throws -> ResolvedToken? {
        let scope = RightsScope(datacenter: "dc1", allowsByDefault: allowsByDefault)
        return try read { try $0.resolve(.secret(secret), in: scope, at: 0) }
    }

    func count(_ kind: String) -> Int? { report.imported.first { $0.kind == kind }?.count }

    func leftOut(_ kind: String) -> Int {
        report.leftOut.filter { $0.kind == kind }.reduce(0) { $0 + $1.count }
    }

    func hasWarning(_ part: String) -> Bool { report.warnings.contains { $0.contains(part) } }
}
