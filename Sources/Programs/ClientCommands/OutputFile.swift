import Foundation
import Platform

/// A file that a command fills under another name, so that it appears only when it is whole. A pipe
/// or device is written to then, since a rename would put a file in its place.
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

    /// Whether the path stands for a file that is open, and so lies in no directory of the user.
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

    /// Where to write first: beside the file, with this ending.
    package func draft(ending: String = ".\(UUID()).unfinished") -> String {
        let temporary = FileManager.default.temporaryDirectory.path + "/roost-\(UUID())"
        return (isStream ? temporary : path) + ending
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
        let source = try FileHandle(forReadingFrom: URL(filePath: draft))
        try FileSystem.remove(draft)
        let target =
            isStandardOutput ? .standardOutput : try FileHandle(forWritingTo: URL(filePath: path))
        while let piece = try source.read(upToCount: CommandLimits.filePieceBytes), !piece.isEmpty {
            try target.write(contentsOf: piece)
        }
    }
}
