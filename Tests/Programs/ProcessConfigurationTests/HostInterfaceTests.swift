import ConsulConfiguration
import Testing

@testable import ProcessConfiguration

@Suite struct HostInterfaceTests {
    @Test func `the loopback interface has its flags and its prefix`() throws {
        let text = "{{. | include `flags` `up|loopback` | include `name` `^lo$` | attr `string`}}"
        #expect(try AddressTemplate.expand(text, interfaces: HostInterface.all()) == "127.0.0.1/8")
        #expect(HostInterface.all().first?.flags.contains([.up, .loopback]) == true)
    }

    /// A VPN's route for 0.0.0.0/1 and a second uplink counted as default routes too.
    @Test func `the default route is the first one for all addresses with a gateway`() {
        let rows = [
            "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT",
            "tun0 00000000 0100080A 0003 0 0 0 00000080 0 0 0",
            "ppp0 00000000 00000000 0001 0 0 50 00000000 0 0 0",
            "eth0 00000000 0100000A 0003 0 0 100 00000000 0 0 0",
            "wlan0 00000000 0101A8C0 0003 0 0 600 00000000 0 0 0",
        ]
        let names = (2...5).map {
            HostInterface.defaultName(routes: rows.prefix($0).joined(separator: "\n"))
        }
        #expect(names == [nil, "ppp0", "eth0", "eth0"])
    }
}
