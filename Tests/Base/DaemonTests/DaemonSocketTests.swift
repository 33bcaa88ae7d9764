import Daemon
import Glibc
import Logging
import Platform
import Testing

/// Stands in for syslog or systemd.
private final class Receiver {
    private let descriptor: Int32

    init(_ name: String, kind: __socket_type = SOCK_DGRAM) throws {
        let descriptor = socket(AF_UNIX, Int32(kind.rawValue | SOCK_NONBLOCK.rawValue), 0)
        self.descriptor = descriptor
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        unsafe withUnsafeMutableBytes(of: &address.sun_path) {
            unsafe $0.copyBytes(from: name.utf8)
        }
        let code = unsafe withUnsafeBytes(of: address) { bytes in
            let start = unsafe bytes.baseAddress?.assumingMemoryBound(to: sockaddr.self)
            return unsafe bind(descriptor, start, socklen_t(2 + name.utf8.count))
        }
        try #require(code == 0)
        if kind == SOCK_STREAM { listen(descriptor, 1) }
    }

    deinit { close(descriptor) }

    /// The next datagram, or what the next connection has sent.
    func next() -> String? {
        let connection = accept(descriptor, nil, nil)
        defer { if connection >= 0 { close(connection) } }
        var bytes = [UInt8](repeating: 0, count: 65_536)
        let count = unsafe read(connection >= 0 ? connection : descriptor, &bytes, 65_536)
        return count < 0 ? nil : String(decoding: bytes[..<count], as: UTF8.self)
    }
}

@Suite struct DaemonSocketTests {
    private let directory: TemporaryDirectory
    private var path: String { "\(directory.path)/socket" }

    init() throws { directory = try TemporaryDirectory() }

    private func syslog(facility: String = "LOCAL0") throws -> Syslog {
        Syslog(address: path, facility: try #require(Syslog.Facility(name: facility)), tag: "roost")
    }

    @Test(arguments: [false, true])
    func `the service manager is told at a path or an abstract name`(isAbstract: Bool) throws {
        let manager = try Receiver(isAbstract ? "\0" + path : path)
        let notifier = ServiceNotifier(
            address: isAbstract ? "@" + path : path,
            logger: Logger(label: "test")
        )
        notifier.ready(status: "serving")
        notifier.stopping()
        #expect(manager.next() == "READY=1\nSTATUS=serving")
        #expect(manager.next() == "STOPPING=1\nSTATUS=stopping")
    }

    @Test func `an address that is too long is an error`() {
        let address = path + String(repeating: "x", count: 108)
        let error = #expect(throws: SystemError.self) {
            _ = try DaemonSocket(address: address, timeoutMilliseconds: 1)
        }
        #expect(error?.code == ENAMETOOLONG)
    }

    @Test(arguments: [
        ("LOCAL0", Logger.Level.info, 133), ("local7", .error, 187), ("Daemon", .warning, 28),
    ])
    func `a message has facility and level`(name: String, level: Logger.Level, code: Int) throws {
        let daemon = try Receiver(path)
        try syslog(facility: name).write("text", level: level)
        #expect(daemon.next() == "<\(code)>roost[\(getpid())]: text\n")
        #expect(Syslog.Facility(name: name + "8") == nil)
    }

    @Test func `a daemon that starts late or restarts gets the next line`() throws {
        let syslog = try syslog()
        #expect(throws: SystemError.self) { try syslog.write("early", level: .info) }
        for kind in [SOCK_DGRAM, SOCK_DGRAM, SOCK_STREAM] {
            let daemon = try Receiver(path, kind: kind)
            try syslog.write("text", level: .info)
            #expect(daemon.next()?.hasSuffix(": text\n") == true)
            _ = try FileSystem.remove(path)
        }
    }

    @Test func `a daemon that does not read is a timeout`() throws {
        let daemon = try Receiver(path)
        let socket = try DaemonSocket(address: path, timeoutMilliseconds: 1)
        let error = #expect(throws: SystemError.self) {
            for _ in 0..<1_000_000 { try socket.send([0x78]) }
        }
        #expect(error?.code == ETIMEDOUT)
        #expect(daemon.next() == "x")
    }
}
