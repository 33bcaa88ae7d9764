import Bytes
import DNSProtocol
import IPAddresses
import Testing

@Suite("Names and addresses are read as RFC 1035 and Go read them")
struct NameTests {
    @Test("labels are separated by dots, and a trailing dot is ignored")
    func labels() throws {
        let name = try #require(DomainName("web.Node.consul."))
        #expect(name.labels == ["web", "Node", "consul"])
        #expect(name.wire == Array("\u{3}web\u{4}Node\u{6}consul\u{0}".utf8))
        #expect(DomainName("web.Node.consul") == name)
        #expect(name.lowercased == DomainName("web.node.consul"))
    }

    @Test("a label has 1 to 63 bytes, a name at most 255")
    func bounds() {
        let longest = String(repeating: "a", count: 63)
        #expect(DomainName(ByteString(longest)) != nil)
        #expect(DomainName(ByteString(longest + "a")) == nil)
        for text in ["", ".", "..", ".a", "a..b"] { #expect(DomainName(ByteString(text)) == nil) }
        let four = [longest, longest, longest, String(repeating: "a", count: 61)]
        let whole = four.joined(separator: ".")
        #expect(DomainName(ByteString(whole))?.wire.count == 255)
        #expect(DomainName(ByteString(whole + "a")) == nil)
    }

    @Test("names of addresses")
    func reverse() throws {
        func address(_ text: ByteString) -> IPAddress? {
            DomainName(text).flatMap { IPAddress(reverse: $0.labels) }
        }
        #expect(address("1.0.1.10.in-addr.arpa") == IPAddress("10.1.0.1"))
        let nibbles = "1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.IP6.arpa"
        #expect(address(ByteString(nibbles)) == IPAddress("2001:db8::1"))
        for text in ["1.10.in-addr.arpa", "in-addr.arpa", "x.1.1.1.in-addr.arpa", "8.ip6.arpa"] {
            #expect(address(ByteString(text)) == nil)
        }
    }
}
