package import Glibc

/// A socket's IP address as numbers.
package enum AddressBits {
    package static func of(_ socket: sockaddr_in) -> UInt32 {
        UInt32(bigEndian: socket.sin_addr.s_addr)
    }

    package static func of(_ socket: sockaddr_in6) -> (high: UInt64, low: UInt64) {
        let halves = unsafe unsafeBitCast(socket.sin6_addr, to: (UInt64, UInt64).self)
        return (UInt64(bigEndian: halves.0), UInt64(bigEndian: halves.1))
    }
}
