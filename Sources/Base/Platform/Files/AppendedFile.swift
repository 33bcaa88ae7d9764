internal import Glibc

/// A file that is written at its end, where other programs may truncate or rename it.
package final class AppendedFile {
    private let path: String
    private let descriptor: Int32

    package struct Status {
        package let bytes: Int
        /// The time of the last write, in milliseconds since 1970.
        package let modifiedMilliseconds: Int64
        /// Whether the path still leads to this file.
        package let isAtPath: Bool
        /// Whether the path is a regular file, and not a device, pipe or symbolic link.
        package let isRegular: Bool
    }

    /// Creates the file if it is missing. A pipe without a reader or without room is an error.
    package init(path: String, mode: UInt32) throws(SystemError) {
        let flags = O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK | O_NOCTTY
        let descriptor = unsafe open(path, flags, mode)
        guard descriptor >= 0 else { throw SystemError(code: errno) }
        self.path = path
        self.descriptor = descriptor
    }

    deinit { close(descriptor) }

    package func append(_ bytes: [UInt8]) throws(SystemError) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = unsafe write(descriptor, Array(rest), rest.count)
            guard count > 0 || errno == EINTR else { throw SystemError(code: errno) }
            rest = rest.dropFirst(max(count, 0))
        }
    }

    package func status() throws(SystemError) -> Status {
        var (own, target, entry) = (stat(), stat(), stat())
        guard unsafe fstat(descriptor, &own) == 0 else { throw SystemError(code: errno) }
        let exists = unsafe stat(path, &target) == 0 && lstat(path, &entry) == 0
        return Status(
            bytes: Int(own.st_size),
            modifiedMilliseconds: Int64(own.st_mtim.tv_sec) &* 1_000
                &+ Int64(own.st_mtim.tv_nsec / 1_000_000),
            isAtPath: exists && (own.st_dev, own.st_ino) == (target.st_dev, target.st_ino),
            isRegular: exists && entry.st_mode & S_IFMT == S_IFREG
        )
    }
}
