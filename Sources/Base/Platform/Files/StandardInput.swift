internal import Glibc

/// Standard input. The descriptor is shared and never closed here.
package enum StandardInput {
    package static var isTerminal: Bool { isatty(STDIN_FILENO) == 1 }

    /// Whether the input is a pipe or socket, or a file with data.
    package static var isRedirected: Bool {
        !isTerminal && (lseek(STDIN_FILENO, 0, SEEK_CUR) < 0 || waitingBytes > 0)
    }

    /// Whether the input ends in time without any data. It reads nothing.
    package static func endsEmpty(withinMilliseconds limit: Int32) -> Bool {
        var input = pollfd(fd: STDIN_FILENO, events: Int16(POLLIN), revents: 0)
        return unsafe poll(&input, 1, limit) > 0 && waitingBytes == 0
    }

    /// Whether the input is a terminal that this process may read, and at which nothing waits.
    package static var isIdleTerminal: Bool {
        // A read would stop a background job. Only a controlling terminal has a foreground.
        guard [-1, getpgrp()].contains(tcgetpgrp(STDIN_FILENO)), let modes = TerminalModes() else {
            return false
        }
        // With line editing on, the kernel counts only complete lines.
        guard waitingBytes == 0, modes.raw.set() else { return false }
        defer { modes.set() }
        return waitingBytes == 0
    }

    private static var waitingBytes: Int32 {
        var count: Int32 = 0
        return unsafe ioctl(STDIN_FILENO, UInt(FIONREAD), &count) == 0 ? count : 0
    }

    /// Shows a text at the input's terminal, and reads the line that is typed then.
    package static func reply(to text: String) throws(DiskError) -> String {
        let isWritable = fcntl(STDIN_FILENO, F_GETFL) & O_ACCMODE == O_RDWR
        let terminal = isWritable ? try open() : try File("/dev/tty", .readWrite)
        let bytes = Array(text.utf8)
        try writeAll(unsafe bytes.span.bytes, to: terminal.descriptor, named: terminal.path)
        var (line, byte) = ([UInt8](), [UInt8(0)])
        while try terminal.readSome(into: &byte) == 1, byte != [UInt8(ascii: "\n")] { line += byte }
        return String(decoding: line, as: UTF8.self)
    }

    /// The input as a file, under a descriptor of its own.
    package static func open() throws(DiskError) -> File {
        let copy = try checked(.open, "stdin") { fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0) }
        return File(adopting: copy, path: "stdin")
    }

    package static func readToEnd() throws(DiskError) -> [UInt8] {
        try open().readToEnd(bytesMax: .max)
    }
}
