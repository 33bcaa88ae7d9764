import Foundation
import Settings
import Testing

@testable import ZooKeeperConfiguration

/// What the real ZooKeeper made of each file; `Tools/develop/record-zoo-cfg` asks it again.
@Suite struct RecordedTests {
    struct Case: Decodable, CustomTestStringConvertible {
        struct Answer: Decodable {
            var properties: [String: String]?
            var settings: [String: String]?
        }

        var name: String
        var files: [String: String]
        /// "accepted" or "refused", where Roost decides otherwise on purpose.
        var differs: String?
        var answer: Answer

        var testDescription: String { name }

        func machine(encoding encode: (String) -> [UInt8] = latin1) -> Machine {
            var machine = Machine()
            machine.flags = [.zooCfg: "@/zoo.cfg"]
            for (name, text) in files { machine.files["@/\(name)"] = encode(text) }
            return machine
        }
    }

    private static func latin1(_ text: String) -> [UInt8] {
        text.unicodeScalars.map { UInt8($0.value) }
    }

    static func cases() throws -> [Case] {
        let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        let data = try Data(contentsOf: folder.appendingPathComponent("Recorded/cases.json"))
        return try JSONDecoder().decode([Case].self, from: data)
    }

    @Test(arguments: try cases())
    func `keys and values are Java's`(_ recorded: Case) throws {
        let bytes = Self.latin1(try #require(recorded.files["zoo.cfg"]))
        let found = (try? PropertiesFile.parse(bytes, path: "zoo.cfg"))?.map { ($0.key, $0.value) }
        #expect(found.map { Dictionary($0) { $1 } } == recorded.answer.properties)
    }

    @Test(arguments: try cases())
    func `settings are ZooKeeper's, and so are refusals`(_ recorded: Case) throws {
        let machine = recorded.machine()
        let isRefusedThere = recorded.answer.settings == nil
        #expect(recorded.differs == nil || (recorded.differs == "accepted") == isRefusedThere)
        #expect(
            machine.refusal.isEmpty == (isRefusedThere == (recorded.differs != nil)),
            "\(machine.refusal)"
        )
        guard let expected = recorded.answer.settings, recorded.differs == nil else { return }
        let settings = try machine.read().settings
        let ticks = [Setting.minSessionTimeoutMilliseconds: 2, .maxSessionTimeoutMilliseconds: 20]
        for (key, text) in expected {
            let setting = try #require(Setting.named(key))
            var found = settings.text(setting)
            if found == "0", let count = ticks[setting] {
                found = "\(count * settings.number(.tickMilliseconds))"
            }
            #expect((found == "@/" ? "@" : found) == text, "\(key)")
        }
    }

    @Test(arguments: try cases().filter { $0.files.values.joined().allSatisfy(\.isASCII) })
    func `the way an editor saves the files changes nothing`(_ recorded: Case) {
        func result(_ machine: Machine) -> [String] {
            let settings = try? machine.read().settings
            return [machine.refusal] + Setting.all.compactMap { settings?.text($0) }
        }
        let encodings: [(String) -> [UInt8]] = [
            { [0xef, 0xbb, 0xbf] + Array($0.utf8) },
            {
                Array(
                    $0.split(separator: "\n", omittingEmptySubsequences: false).joined(
                        separator: "\r\n"
                    ).utf8
                )
            },
            { [0xff, 0xfe] + $0.utf8.flatMap { [$0, 0] } },
        ]
        let plain = result(recorded.machine())
        for encoding in encodings { #expect(result(recorded.machine(encoding: encoding)) == plain) }
    }
}
