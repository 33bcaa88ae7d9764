import IPAddresses
import Testing

@Suite struct HostTextTests {
    @Test(
        "the spellings that replicated reconfigs rely on",
        arguments: [
            ("localhost", true, false), ("127.0.0.1", true, false), ("127.9.9.9", true, false),
            ("::1", true, false), ("0.0.0.0", false, true), ("::", false, true),
            ("", false, false), ("10.0.0.127", false, false), ("0:0:0:0:0:0:0:1", false, false),
            ("[::]", false, false), ("LOCALHOST", false, false),
        ]
    )
    func spellings(host: String, isLoopback: Bool, isWildcard: Bool) {
        #expect(HostText.isLoopback(host) == isLoopback)
        #expect(HostText.isWildcard(host) == isWildcard)
    }
}
