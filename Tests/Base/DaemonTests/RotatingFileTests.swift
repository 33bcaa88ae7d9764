import Daemon
import Glibc
import Platform
import Testing

@Suite final class RotatingFileTests {
    private let directory: TemporaryDirectory
    private var milliseconds: Int64 = 1_700_000_000_000

    init() throws { directory = try TemporaryDirectory() }

    private func log(
        _ name: String = "consul.log",
        seconds: Int = 0,
        bytes: Int = 0,
        keptMax: Int = 0
    ) -> RotatingFile {
        var rotation = RotatingFile.Rotation()
        (rotation.seconds, rotation.bytes, rotation.keptMax) = (seconds, bytes, keptMax)
        return RotatingFile(path: "\(directory.path)/\(name)", rotation: rotation) {
            self.milliseconds
        }
    }

    @Test(arguments: [
        ("consul.log", "consul", ".log"), ("a.b.txt", "a.b", ".txt"), ("a", "a", ".log"),
    ])
    func `a full file gets the time in its name`(name: String, stem: String, end: String) throws {
        let file = log(name, bytes: 8)
        for line in ["one", "two", "three"] { try file.write(line) }
        let older = "\(stem)-1700000000000000000\(end)"
        #expect(try directory.files() == [older: "one\ntwo\n", name: "three\n"])
    }

    @Test(arguments: [(60, 60), (0, 86_400)])
    func `an old file is rotated`(setting: Int, age: Int) throws {
        let file = log(seconds: setting)
        try file.write("one")
        milliseconds += Int64(age) * 1_000 - 1
        try file.write("two")
        milliseconds += 1
        for line in ["three", "four"] { try file.write(line) }
        let older = "consul-\(milliseconds)000000.log"
        #expect(try directory.files() == [older: "one\ntwo\n", "consul.log": "three\nfour\n"])
    }

    @Test func `a restart appends, and counts what the file has`() throws {
        for line in ["one", "two", "three"] { try log(bytes: 8).write(line) }
        #expect(try directory.files().values.sorted() == ["one\ntwo\n", "three\n"])
    }

    @Test(arguments: [(0, "12345"), (2, "345"), (-1, "5")])
    func `the newest files are kept, also if the clock goes back`(count: Int, kept: String) throws {
        let file = log(bytes: 1, keptMax: count)
        for line in 1...5 {
            try file.write("\(line)")
            milliseconds -= 1_000
        }
        #expect(try directory.files().values.sorted() == kept.map { "\($0)\n" })
    }

    @Test func `other programs' files are never removed`() throws {
        let others = [
            "consul-template.log", "consul-2.log", "consul-20240101.log", "consul-.log",
            "consul-1600000000000000000.log.gz", "vault-1600000000000000000.log",
        ]
        for name in others + ["consul-1600000000000000000.log"] { try directory.create(name) }
        let file = log(bytes: 1, keptMax: -1)
        for line in ["one", "two"] { try file.write(line) }
        #expect(try Set(directory.files().keys) == Set(others + ["consul.log"]))
    }

    @Test func `a file that another program has moved is begun again`() throws {
        let file = log()
        try file.write("one")
        try FileSystem.rename("\(directory.path)/consul.log", to: "\(directory.path)/moved")
        try file.write("two")
        #expect(try directory.files() == ["moved": "one\n", "consul.log": "two\n"])
    }

    @Test func `a symbolic link is written through, and never renamed`() throws {
        #expect(unsafe symlink("target", "\(directory.path)/consul.log") == 0)
        let file = log(bytes: 1)
        for line in ["one", "two"] { try file.write(line) }
        #expect(try directory.files() == ["target": "one\ntwo\n", "consul.log": "one\ntwo\n"])
    }

    @Test func `a missing directory is an error until it is there`() throws {
        let file = log("below/consul.log")
        let error = #expect(throws: SystemError.self) { try file.write("one") }
        #expect(error?.isMissing == true)
        _ = try FileSystem.makeDirectory("\(directory.path)/below")
        try file.write("two")
        #expect(
            try FileSystem.contents("\(directory.path)/below/consul.log") == Array("two\n".utf8)
        )
    }
}

@Suite struct PIDFileTests {
    private let directory: TemporaryDirectory
    private var path: String { "\(directory.path)/pid" }

    init() throws { directory = try TemporaryDirectory() }

    @Test func `a dead process's file is taken over, and a running one's is not`() throws {
        try directory.create("pid", text: "123456789012")
        let file = try #require(try PIDFile.create(at: path))
        #expect(try PIDFile.create(at: path) == nil)
        #expect(try directory.files() == ["pid": "\(getpid())"])
        try file.remove()
        #expect(try directory.files() == [:])
    }

    @Test func `a file that has replaced it stays`() throws {
        let file = try #require(try PIDFile.create(at: path))
        _ = try FileSystem.remove(path)
        try directory.create("pid", text: "7")
        try file.remove()
        #expect(try directory.files() == ["pid": "7"])
    }
}
