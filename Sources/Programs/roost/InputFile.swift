import Bytes
import Foundation
import Platform

/// Files that are read more than once, or not in order. What is not a regular file is first copied
/// to a temporary file that has no name, so that no secret stays behind.
enum InputFile {
    /// Passes a path with the contents of the argument's file; of standard input for `-`.
    static func withPath<Result>(
        of argument: String,
        _ body: (String) throws -> Result
    ) throws -> Result {
        guard argument == "-" else { return try body(argument) }
        let file = try SnapshotFile.naming("stdin") { try standardInputHandle() }
        defer { withExtendedLifetime(file) {} }
        return try body("/proc/self/fd/\(file.fileDescriptor)")
    }

    private static func standardInputHandle() throws -> FileHandle {
        let file = try standardInput()
        return FileHandle(fileDescriptor: dup(file.descriptor), closeOnDealloc: true)
    }

    static func standardInput() throws(DiskError) -> File {
        try copy(of: File(adopting: dup(STDIN_FILENO), path: "stdin"))
    }

    static func temporary() throws(DiskError) -> File {
        let path = FileManager.default.temporaryDirectory.path + "/roost-import-\(UUID())"
        let file = try File(path, .new)
        try FileSystem.remove(path)
        return file
    }

    static func copy(of stream: borrowing File) throws(DiskError) -> File {
        let file = try temporary()
        var buffer = [UInt8](repeating: 0, count: CommandLimits.filePieceBytes)
        var offset = 0
        while case let count = try stream.readSome(into: &buffer), count > 0 {
            try file.write(buffer.rawSpan.extracting(0..<count), at: offset)
            offset += count
        }
        return file
    }
}
