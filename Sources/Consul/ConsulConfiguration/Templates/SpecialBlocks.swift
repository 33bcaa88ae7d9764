import Bytes
import IPAddresses

/// Networks that are set aside for a purpose, as Consul knows them.
enum SpecialBlocks {
    /// The special-purpose networks, by the RFC that names them. IPv4 addresses mapped to IPv6 are
    /// left out, since no interface has one; RFC 2765 and 4038 name nothing else.
    static let byRFC: [Int: [IPNetwork]] = [
        919: blocks("255.255.255.255/32"),
        1112: blocks("224.0.0.0/4"),
        1122: blocks("0.0.0.0/8 127.0.0.0/8"),
        1918: blocks("10.0.0.0/8 172.16.0.0/12 192.168.0.0/16"),
        2544: blocks("198.18.0.0/15"),
        2765: [],
        2928: blocks("2001::/16"),
        3056: blocks("2002::/16"),
        3068: blocks("192.88.99.0/24 2002:c058:6301::/120"),
        3171: blocks("224.0.0.0/4"),
        3330: blocks(
            """
            0.0.0.0/8 10.0.0.0/8 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.2.0/24
            192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 224.0.0.0/4 240.0.0.0/4
            """
        ),
        3849: blocks("2001:db8::/32"),
        3927: blocks("169.254.0.0/16"),
        4038: [],
        4193: blocks("fc00::/7"),
        4291: blocks("::/96 fe80::/10 fec0::/10 ff00::/8"),
        4380: blocks("2001::/32"),
        4773: blocks("2001::/23"),
        4843: blocks("2001:10::/28"),
        5180: blocks("2001:200::/48"),
        5735: blocks("192.0.2.0/24 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24"),
        5737: blocks("192.0.2.0/24 198.51.100.0/24 203.0.113.0/24"),
        6052: blocks("64:ff9b::/96"),
        6333: blocks("192.0.0.0/29"),
        6598: blocks("100.64.0.0/10"),
        6666: blocks("100::/64"),
        6890: specialPurpose,
        7335: blocks("192.0.0.0/29"),
        // go-sockaddr's own number for this list.
        4_294_967_295: notForwardable,
    ]

    /// What templates call private. Consul has 2001::/16 where RFC 6890 has 2001::/23.
    static let specialPurpose =
        notForwardable
        + blocks(
            """
            10.0.0.0/8 100.64.0.0/10 172.16.0.0/12 192.88.99.0/24 192.168.0.0/16 198.18.0.0/15
            64:ff9b::/96 100::/64 2001::/16 2002::/16 fc00::/7
            """
        )

    /// What routers do not forward, by RFC 6890.
    static let notForwardable = blocks(
        """
        0.0.0.0/8 127.0.0.0/8 169.254.0.0/16 192.0.0.0/24 192.0.2.0/24 198.51.100.0/24
        203.0.113.0/24 240.0.0.0/4 ::/127 2001:10::/28 2001:db8::/32 fe80::/10
        """
    )

    static let privateForAdvertising =
        loopback + linkLocal
        + blocks(
            """
            10.0.0.0/8 100.64.0.0/10 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24 192.168.0.0/16
            fc00::/7 fec0::/10 2001:db8::/32
            """
        )

    static let unspecified = blocks("0.0.0.0/32 ::/128")
    static let loopback = blocks("127.0.0.0/8 ::1/128")
    static let linkLocal = blocks("169.254.0.0/16 fe80::/10")
    static let multicast = blocks("224.0.0.0/4 ff00::/8")
    static let interfaceLocalMulticast = multicastBlocks(scope: 1)
    static let linkLocalMulticast = blocks("224.0.0.0/24") + multicastBlocks(scope: 2)
    static let notGlobalUnicast =
        unspecified + loopback + linkLocal + multicast + blocks("255.255.255.255/32")

    /// IPv6 has four bits of flags before the scope.
    private static func multicastBlocks(scope: Int) -> [IPNetwork] {
        (0..<16).flatMap { blocks("ff\(String($0, radix: 16))\(scope)::/16") }
    }

    private static func blocks(_ list: String) -> [IPNetwork] {
        list.split(whereSeparator: \.isWhitespace).map { text in
            guard let block = IPNetwork(ByteString(String(text))) else {
                preconditionFailure("\(text) is not a network")
            }
            return block
        }
    }
}
