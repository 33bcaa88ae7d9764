import Bytes
import IPAddresses
import Testing

@Suite struct IPNetworkTests {
    @Test(arguments: [
        ("0.0.0.0/0", "1.2.3.4", true), ("0.0.0.0/0", "::1", false),
        ("10.0.0.0/8", "11.0.0.0", false), ("127.0.0.1/32", "127.0.0.1", true),
        ("127.0.0.1/32", "127.0.0.2", false), ("10.1.2.3/8", "10.9.9.9", true),
        ("::/0", "fe80::1", true), ("fe80::/10", "febf::1", true), ("fe80::/10", "fec0::", false),
    ])
    func `a network has the addresses of its prefix`(
        _ network: String,
        _ address: String,
        _ isIn: Bool
    ) throws {
        let range = try #require(IPNetwork(cidr: network))
        #expect(range.contains(IPAddress(ByteString(address))) == isIn)
    }

    @Test(arguments: [
        "10.0.0.0", "10.0.0.0/33", "10.0.0.0/-1", "x/8", "/8", "::/129", "10.0.0.0/8/8",
    ])
    func `what is no network is refused`(_ text: String) {
        #expect(IPNetwork(cidr: text) == nil)
        #expect(IPNetwork.list("127.0.0.0/8,\(text)") == nil)
    }

    @Test(arguments: ["10.0.0.0/+8", "10.0.0.0/0008"])
    func `only an ACL refuses a prefix with a sign or four digits`(_ text: String) {
        #expect(IPNetwork(cidr: text)?.prefixLength == 8)
        #expect(IPNetwork(ByteString(text), syntax: .go)?.prefixLength == 8)
        #expect(IPNetwork(ByteString(text), syntax: .znodeACL) == nil)
    }
}
