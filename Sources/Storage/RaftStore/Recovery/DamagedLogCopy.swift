package import Platform

/// The copy of a log as it was when its damage was found.
package struct DamagedLogCopy: Sendable {
    /// What a copy leaves free in any case.
    private static let leftFreeBytes = 32 << 20

    private let directory: String

    /// - Parameter directory: the log's directory.
    package init(directory: String) { self.directory = directory }

    /// The copy, and what a crash may leave of one.
    package var paths: [String] { [path, unfinishedPath] }
    private var path: String { "\(directory).damaged" }
    private var unfinishedPath: String { "\(path).tmp" }

    /// Replaces an earlier copy. Durable when it returns.
    /// - Parameter neededBytes: the room that the repair itself needs.
    /// - Returns: false if the disk lacks the room.
    @discardableResult
    package func write(leaving neededBytes: Int) throws(DiskError) -> Bool {
        let (source, parent) = ("\(directory)/data.mdb", parentDirectory(of: directory))
        try FileSystem.remove(unfinishedPath)
        let needed = try FileSystem.status(source).size + neededBytes + Self.leftFreeBytes
        let free = try FileSystem.space(at: parent).freeBytes
        if free < needed {
            guard FileSystem.exists(path),
                try free + FileSystem.status(path).allocatedBytes >= needed
            else { return false }
            try FileSystem.remove(path)
        }
        do throws(DiskError) {
            try FileSystem.copy(source, to: unfinishedPath)
            try File(unfinishedPath, .readOnly).sync()
        } catch {
            try FileSystem.remove(unfinishedPath)
            throw error
        }
        try FileSystem.rename(unfinishedPath, to: path)
        try FileSystem.syncDirectory(parent)
        return true
    }
}
