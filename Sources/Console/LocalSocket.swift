internal import Glibc

/// A connection to the Unix socket of a daemon that takes messages, such as syslog or systemd.
package final class LocalSocket {
    private let descriptor: Int32

    /// Connects for datagrams, or for a stream if that is what the socket takes.
    /// - Parameters:
    ///   - address: a path, or "@" and a name in Linux's abstract namespace.
    ///   - timeoutMilliseconds: how long a call waits for a daemon that does not read.
    package init(address: String, timeoutMilliseconds: Int) throws(SystemError) {
        let timeout = timeval(
            tv_sec: timeoutMilliseconds / 1_000,
            tv_usec: timeoutMilliseconds % 1_000 * 1_000
        )
        do {
            descriptor = try Self.open(address, kind: SOCK_DGRAM, timeout: timeout)
        } catch {
            guard error.code == EPROTOTYPE else { throw error }
            descriptor = try Self.open(address, kind: SOCK_STREAM, timeout: timeout)
        }
    }

    deinit { close(descriptor) }

    package func send(_ message: [UInt8]) throws(SystemError) {
        while true {
            let count = unsafe Glibc.send(descriptor, message, message.count, Int32(MSG_NOSIGNAL))
            if count == message.count { return }
            // A stream takes a part if the time is over.
            guard count < 0, errno == EINTR else {
                throw SystemError(code: count >= 0 || errno == EAGAIN ? ETIMEDOUT : errno)
            }
        }
    }

    private static func open(
        _ address: String,
        kind: __socket_type,
        timeout: timeval
    ) throws(SystemError) -> Int32 {
        var name = Array(address.utf8)
        // An abstract name begins with a zero byte; a path ends with one.
        if name.first == UInt8(ascii: "@") { name[0] = 0 } else { name.append(0) }
        var socketAddress = sockaddr_un()
        socketAddress.sun_family = sa_family_t(AF_UNIX)
        guard name.count <= MemoryLayout.size(ofValue: socketAddress.sun_path) else {
            throw SystemError(code: ENAMETOOLONG)
        }
        unsafe withUnsafeMutableBytes(of: &socketAddress.sun_path) {
            unsafe $0.copyBytes(from: name)
        }
        let descriptor = socket(AF_UNIX, Int32(kind.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw SystemError(code: errno) }
        var timeout = timeout
        let timeoutBytes = socklen_t(MemoryLayout<timeval>.size)
        unsafe setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout, timeoutBytes)
        let addressBytes = socklen_t(MemoryLayout<sa_family_t>.size + name.count)
        let code = unsafe withUnsafeBytes(of: socketAddress) { bytes in
            let start = unsafe bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
            return unsafe connect(descriptor, start, addressBytes) == 0 ? 0 : errno
        }
        guard code == 0 else {
            close(descriptor)
            throw SystemError(code: code)
        }
        return descriptor
    }
}
