internal import Glibc

/// The flags of network interfaces, which NIO does not report. /sys may show those of another
/// network namespace.
package enum InterfaceFlags {
    /// IFF_UP and the other bits of net/if.h, by the interface's name.
    package static func all() throws(SystemError) -> [String: UInt32] {
        var first: UnsafeMutablePointer<ifaddrs>?
        guard unsafe getifaddrs(&first) == 0 else { throw SystemError(code: errno) }
        defer { unsafe freeifaddrs(first) }
        var flags: [String: UInt32] = [:]
        var next = unsafe first
        while let entry = unsafe next {
            let name = unsafe String(cString: entry.pointee.ifa_name)
            flags[name] = unsafe entry.pointee.ifa_flags
            unsafe next = entry.pointee.ifa_next
        }
        return flags
    }
}
