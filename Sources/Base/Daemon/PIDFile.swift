import Bytes
import Glibc
package import Platform

/// A file with this process's ID. It is locked while the process lives, so that a second start by
/// mistake neither replaces nor removes it, while the file of a killed process is taken over.
package final class PIDFile: Sendable {
    private let file: File

    /// Creates and locks the file. Its directory must exist, as in Consul.
    /// - Returns: nil if a running process has the file.
    package static func create(at path: String) throws(DiskError) -> PIDFile? {
        let file = try File(path, .create, mode: 0o644)
        guard try file.tryLock() else { return nil }
        try file.truncate(to: 0)
        let digits = Array(String(getpid()).utf8)
        try file.write(digits.rawSpan, at: 0)
        return PIDFile(file: file)
    }

    private init(file: consuming File) { self.file = file }

    /// Removes the file, unless another one has replaced it.
    package func remove() throws(DiskError) {
        guard FileSystem.exists(file.path) else { return }
        let (own, found) = (try file.status(), try FileSystem.status(file.path))
        guard (own.device, own.inode) == (found.device, found.inode) else { return }
        _ = try FileSystem.remove(file.path)
    }
}
