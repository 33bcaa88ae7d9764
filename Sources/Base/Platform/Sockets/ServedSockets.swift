internal import Glibc

/// The stream sockets at some of this process's listening addresses. They are found through the
/// kernel, so another thread can end them while their owner is blocked.
package struct ServedSockets: Sendable {
    package var ports: Set<Int> = []
    /// The paths to which Unix sockets were bound.
    package var paths: Set<String> = []

    package init() {}

    /// Shuts the connections down, and closes those that wait to be accepted. The descriptors stay
    /// with their owner, which finds them ended when it runs again.
    package func disconnectClients() throws(DiskError) {
        for socket in try FileSystem.list("/proc/self/fd").compactMap({ Int32($0) })
        where Self.option(SO_TYPE, of: socket) == Int32(SOCK_STREAM.rawValue) && isServed(socket) {
            guard Self.option(SO_ACCEPTCONN, of: socket) != 0 else {
                shutdown(socket, Int32(SHUT_RDWR))
                continue
            }
            for _ in 0..<SOMAXCONN {
                let waiting = accept(socket, nil, nil)
                guard waiting >= 0 else { break }
                close(waiting)
            }
        }
    }

    private func isServed(_ socket: Int32) -> Bool {
        var storage = sockaddr_storage()
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        // The port or the path follows the two bytes of the family.
        let name = unsafe withUnsafeMutableBytes(of: &storage) { bytes in
            let address = unsafe bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
            _ = unsafe getsockname(socket, address, &length)
            return unsafe Array(bytes.dropFirst(2))
        }
        return switch Int32(storage.ss_family) {
        case AF_INET, AF_INET6: ports.contains(Int(name[0]) << 8 | Int(name[1]))
        case AF_UNIX: paths.contains(String(decoding: name.prefix { $0 != 0 }, as: UTF8.self))
        default: false
        }
    }

    private static func option(_ name: Int32, of socket: Int32) -> Int32? {
        var value: Int32 = 0
        var length = socklen_t(MemoryLayout<Int32>.size)
        return unsafe getsockopt(socket, SOL_SOCKET, name, &value, &length) == 0 ? value : nil
    }
}
