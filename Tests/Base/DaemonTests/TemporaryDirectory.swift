import Platform

/// A directory that is removed with this value.
final class TemporaryDirectory: Sendable {
    let path: String

    init() throws { path = try FileSystem.makeTemporaryDirectory("roost-daemon") }

    deinit { try? FileSystem.removeDirectory(path) }

    func create(_ name: String, text: String = "") throws {
        try FileSystem.create("\(path)/\(name)", with: Array(text.utf8), mode: 0o600)
    }

    /// The text of each file, by its name.
    func files() throws -> [String: String] {
        var files: [String: String] = [:]
        for name in try FileSystem.list(path) {
            let bytes = try FileSystem.contents("\(path)/\(name)") ?? []
            files[name] = String(decoding: bytes, as: UTF8.self)
        }
        return files
    }
}
