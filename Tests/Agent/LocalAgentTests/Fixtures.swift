import AgentState
import Bytes
import Foundation
import JSON
import LogCommands
import NIOCore

@testable import LocalAgent

extension Moment {
    /// Both clocks advance together.
    static func after(_ milliseconds: Int64) -> Moment {
        Moment(monotonic: 1_000 + milliseconds, wall: 1_800_000_000_000 + milliseconds)
    }
}

/// A directory that is removed with the value.
final class ScratchFolder {
    let path: String

    init() throws {
        let url = FileManager.default.temporaryDirectory
            .appendingPathComponent("agent-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
        path = url.path
    }

    deinit { try? FileManager.default.removeItem(atPath: path) }
}

func parse(_ json: String) throws -> JSONValue {
    try JSONParser.parse(Array(json.utf8).rawSpan, depthMax: 64)
}

func text(_ buffer: ByteBuffer) -> String { String(buffer: buffer) }
