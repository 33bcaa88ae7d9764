import Bytes
import Foundation
import Platform

/// A file that is first written as a draft, and renamed when it is complete. If the path is a pipe
/// or device, which a rename would replace, the draft is copied into it.
package struct OutputFile {
    package let path: String
    private let isStream: Bool

    package init(_ path: String) {
        self.path = path
        let target = URL(fileURLWithPath: path).resolvingSymlinksInPath().path
        let type = (try? FileManager.default.attributesOfItem(atPath: target))?[.type]
        let isOfOtherType = (type as? FileAttributeType).map {
            $0 != .typeRegular && $0 != .typeDirectory && $0 != .typeSymbolicLink
        }
        isStream = Self.namesDescriptor(path) || isOfOtherType == true
    }

    /// Whether the path names an open file descriptor, beside which no draft can be created.
    package static func namesDescriptor(_ path: String) -> Bool {
        ["/dev/std", "/dev/fd/", "/proc/self/fd/"].contains(where: path.hasPrefix)
    }

    package static func directory(of path: String) -> String {
        guard let slash = path.lastIndex(of: "/") else { return "." }
        return slash == path.startIndex ? "/" : String(path[..<slash])
    }

    package var isStandardOutput: Bool {
        ["/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"].contains(path)
    }

    /// Throws if the path cannot become a file, so that no long transfer ends in that error.
    package func requireNoDirectory() throws(CommandFailure) {
        let type = (try? FileManager.default.attributesOfItem(atPath: path))?[.type]
        guard path.hasSuffix("/") || type as? FileAttributeType == .typeDirectory else { return }
        throw .file(path: path, reason: "is a directory; give the name of a file in it")
    }

    /// A new path for a draft: beside the file, or in the temporary directory for a pipe.
    package func draft() -> String {
        let temporary = FileSystem.temporaryDirectory() + "/roost"
        return (isStream ? temporary : path) + ".\(UUID()).unfinished"
    }

    /// Moves the draft's contents to the path.
    package func finish(from draft: String) throws {
        guard isStream else {
            try FileSystem.rename(draft, to: path)
            do throws(DiskError) { try FileSystem.syncDirectory(Self.directory(of: path)) } catch {
                // Many network shares cannot sync a directory, and some SMB shares say ENOENT.
                guard error.isUnsupported || error.isMissing && FileSystem.exists(path) else {
                    throw error
                }
            }
            return
        }
        let source = try File(draft, .readOnly)
        try FileSystem.remove(draft)
        let target = isStandardOutput ? nil : try FileHandle(forWritingTo: URL(filePath: path))
        var offset = 0
        while case let piece = try source.read(at: offset, count: CommandLimits.filePieceBytes),
            !piece.isEmpty
        {
            if let target {
                try target.write(contentsOf: piece)
            } else {
                try StandardStream.output.write(piece.rawSpan)
            }
            offset += piece.count
        }
    }
}
