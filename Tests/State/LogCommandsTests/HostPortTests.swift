import Bytes
import Testing

@Suite("HOST:PORT")
struct HostPortTests {
    @Test(
        "names, IPv4 and IPv6 addresses are read and written back",
        arguments: [
            ("node1.example.com:8300", "node1.example.com", 8_300),
            ("10.0.0.1:1", "10.0.0.1", 1),
            ("[2001:db8::1]:65535", "2001:db8::1", 65_535),
        ]
    )
    func roundTrip(text: String, host: String, port: Int) throws {
        let address = try #require(HostPort(text))
        #expect(address == HostPort(host: host, port: port))
        #expect(address.text == text)
    }

    @Test(
        "a missing host, and a port that is missing or out of range, are refused",
        arguments: [
            "", ":", "node1", "node1:", ":8300", "[]:8300", "[::1]", "node1:http", "node1:-1",
            "node1:0", "node1:65536", "node1:8300 ",
        ]
    )
    func refused(text: String) {
        #expect(HostPort(text) == nil)
    }

    @Test("port 0, which has the system choose, is read where a caller takes it")
    func portZero() {
        #expect(HostPort("node1:0", ports: 0...65_535) == HostPort(host: "node1", port: 0))
    }

    @Test("an IPv6 address without brackets ends at the last colon, and is written with them")
    func withoutBrackets() {
        #expect(HostPort("::1:8300")?.text == "[::1]:8300")
    }
}
