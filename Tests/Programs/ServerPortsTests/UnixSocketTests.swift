import Foundation
import Listeners
import NodeRuntime
import Testing

@testable import ServerPorts

@Suite struct UnixSocketTests {
    private let directory: URL
    private let loops = ClientLoops(count: 1) { preconditionFailure($0) }

    init() throws {
        directory = FileManager.default.temporaryDirectory
            .appendingPathComponent("roost-socket-\(UUID())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
    }

    private func path(_ name: String) -> String { directory.appendingPathComponent(name).path }

    private func socket(_ name: String) throws -> UnixSocket {
        try #require(UnixSocket(address: "unix://" + path(name)))
    }

    private func listen(_ socket: UnixSocket) async throws(StartupError) -> Listener {
        try await Listener.bind(
            [ListenerEndpoint("http-socket", socket)],
            loops,
            ConnectionDrainer(retire: {}, remains: { false }),
            initializeCertified: nil
        ) { _ in }
    }

    private func close() async throws {
        try await loops.close()
        try FileManager.default.removeItem(at: directory)
    }

    private func permissions(_ name: String) throws -> Int? {
        let attributes = try FileManager.default.attributesOfItem(atPath: path(name))
        return (attributes[.posixPermissions] as? NSNumber)?.intValue
    }

    @Test func `the file has its permissions, and goes with the listener`() async throws {
        var socket = try socket("a.sock")
        let first = try await listen(socket)
        #expect(try permissions("a.sock") == 0o600)
        #expect(first.addresses == ["http-socket": "unix://" + path("a.sock")])
        #expect(first.port("http-socket") == nil)
        try await first.close()
        #expect(!FileManager.default.fileExists(atPath: path("a.sock")))
        socket.permissions = 0o660
        let second = try await listen(socket)
        #expect(try permissions("a.sock") == 0o660)
        try await second.close()
        try await close()
    }

    @Test func `a file that a dead process left is replaced, a living one's is not`() async throws {
        let living = try await listen(try socket("living.sock"))
        let failure = await #expect(throws: StartupError.self) {
            _ = try await listen(try socket("living.sock"))
        }
        #expect("\(try #require(failure))".hasSuffix("another process listens there"))
        // Its owner removes no file that was renamed.
        try FileManager.default.moveItem(atPath: path("living.sock"), toPath: path("dead.sock"))
        try await living.close()
        #expect(FileManager.default.fileExists(atPath: path("dead.sock")))
        let successor = try await listen(try socket("dead.sock"))
        try await successor.close()
        try await close()
    }

    @Test func `no other file is replaced`() async throws {
        try Data("text".utf8).write(to: directory.appendingPathComponent("notes"))
        let failure = await #expect(throws: StartupError.self) {
            _ = try await listen(try socket("notes"))
        }
        #expect("\(try #require(failure))".contains("no socket"))
        #expect(try String(contentsOfFile: path("notes"), encoding: .utf8) == "text")
        try await close()
    }

    @Test func `an owner that does not exist is an error, and leaves no socket`() async throws {
        let failure = await #expect(throws: StartupError.self) {
            var socket = try socket("a.sock")
            socket.group = "no-such-group"
            _ = try await listen(socket)
        }
        #expect("\(try #require(failure))".hasSuffix("there is no user or group no-such-group"))
        #expect(!FileManager.default.fileExists(atPath: path("a.sock")))
        try await close()
    }
}

@Suite struct UnixSocketSettingTests {
    @Test func `addresses and permissions are checked`() {
        #expect(UnixSocket(address: "unix:///run/a.sock") == UnixSocket(address: "/run/a.sock"))
        #expect(UnixSocket(address: "unix://") == nil)
        #expect(UnixSocket(address: "/" + String(repeating: "a", count: 103)) == nil)
        #expect(UnixSocket.permissions("660") == 0o660)
        #expect(UnixSocket.permissions("0660") == 0o660)
        for text in ["", "rw", "689", "1777", "-1"] { #expect(UnixSocket.permissions(text) == nil) }
    }
}
