import Bytes
import IPAddresses
import Testing

@Suite struct IPAddressTests {
    @Test(
        "addresses as Go's net.ParseIP",
        arguments: [
            ("10.0.0.1", "0a000001"), ("010.000.000.001", "0a000001"),
            ("255.255.255.255", "ffffffff"),
            ("::", "00000000000000000000000000000000"),
            ("::1", "00000000000000000000000000000001"),
            ("2001:DB8::8:1", "20010db8000000000000000000080001"),
            ("1:2:3:4:5:6:7:8", "00010002000300040005000600070008"),
            ("1:2:3:4:5:6:7::", "00010002000300040005000600070000"),
            ("::ffff:10.0.0.1", "0a000001"),
            ("64:ff9b::10.0.0.1", "0064ff9b00000000000000000a000001"),
        ]
    )
    func addresses(text: String, digits: String) {
        #expect(IPAddress(ByteString(text))?.hexadecimal == ByteString(digits))
        #expect(IPAddress(hexadecimal: ByteString(digits)) == IPAddress(ByteString(text)))
    }

    @Test(
        "no addresses",
        arguments: [
            "", "1.2.3", "1.2.3.4.5", "1.2.3.256", "1..2.3", "1.2.3.4 ", "a.b.c.d", ":", ":::",
            "1::2::3", "12345::", "1:2:3:4:5:6:7:8:9", "1:2:3:4:5:6:7", "1:2:3:4:5:6:7:8::",
            "fe80::1%eth0", "::1.2.3", "1.2.3.4::", "g::", ":1", "1:",
        ]
    )
    func noAddresses(text: String) {
        #expect(IPAddress(ByteString(text)) == nil)
    }

    /// The text, and what `go`, `znodeACL` and `lenient` make of it; "": nothing.
    @Test(arguments: [
        ["0010.0.0.1", "10.0.0.1", "", "10.0.0.1"],
        ["+10.-0.0.1", "", "", "10.0.0.1"],
        ["::ffff:a00:1", "10.0.0.1", "::ffff:a00:1", "10.0.0.1"],
        ["::1.2.3.4", "::102:304", "", "::102:304"],
        ["1.2.3.4::", "", "", "102:304::"],
        [":1:2", "", "::1:2", ""],
        ["1:2:", "", "1:2::", ""],
        ["1::2:", "", "1::2", "1::2"],
        ["1::2::3", "", "", "1::2:3"],
        ["00001::", "", "", "1::"],
        ["fe80::1%eth0", "", "", "fe80::1"],
    ])
    func `the syntaxes differ in unusual spellings`(_ row: [String]) {
        let syntaxes: [IPSyntax] = [.go, .znodeACL, .lenient]
        let parsed = syntaxes.map { IPAddress(ByteString(row[0]), syntax: $0)?.text ?? "" }
        #expect(parsed == Array(row.dropFirst()))
    }

    @Test(arguments: ["::", "1::", "1:0:1:1:1:1:1:1", "1::1:0:0:1:1", "1:0:0:1::1"])
    func `the first of the longest runs of zeros is left out`(_ text: String) {
        #expect(IPAddress(ByteString(text))?.text == text)
    }
}
