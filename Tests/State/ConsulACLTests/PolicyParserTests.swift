import Bytes
import ConsulACL
import ConsulProtocol
import Testing

/// What is accepted, and how errors begin, is Consul 1.8.7's, which also accepts any repeat.
@Suite struct PolicyParserTests {
    private static let write = #"key "a" { policy = "write" }"#
    private static let deny = #"key "a" { policy = "deny" }"#

    @Test func `a name counts for each block of its list`() {
        let name = String(repeating: "n", count: 10_000)
        let blocks = String(repeating: #"{policy="read"},"#, count: 500)
        let error = #expect(throws: PolicyError.self) {
            try PolicyParser.parse(ByteString("key { \(name) = [\(blocks)] }"))
        }
        #expect(error?.description.hasSuffix("too many rules; split the policy") == true)
    }

    @Test(
        arguments: [
            ("", []), ("  ", []), ("{}", []), ("key {}", []), ("key = []", []), (#"acl = """#, []),
            (#"{"acl": null}"#, []), (#"namespace "n" { key "a" { policy = "write" } }"#, []),
            (#"KEY "a" { POLICY = "WRITE" }"#, [write]),
            (#"key = { "a" = { policy = "write" } }"#, [write]),
            (#"key "a" { policy = "WRITE" policy = "write" sentinel { code = "x" } }"#, [write]),
            ("\u{feff}key \"a\" {\r\n  policy = \"write\"\r\n}\r\n", [write]),
            ("\(deny) \(write)", [deny, write]),
            (#"{"key": [{"a": [{"policy": "write"}]}]}"#, [write]),
            (#"{"key": {"a": {"policy": "write",},},}"#, [write]),
            (#"{"key": {"a": {"policy": "deny"}, "a": {"policy": "write"}}}"#, [deny, write]),
            (
                #"{"key": {"a": {"policy": "deny"}}, "key": {"a": {"policy": "write"}}}"#,
                [deny, write]
            ),
            (#"acl = "read" acl = "read" mesh = "deny""#, [#"acl = "read""#, #"mesh = "deny""#]),
            (
                #"service_prefix "" { policy = "read" intentions = "write" }"#,
                [
                    #"service_prefix "" { policy = "read" }"#,
                    #"service_prefix "" { intentions = "write" }"#,
                ]
            ),
        ] as [(String, [String])]
    )
    func `policies are read in all their forms`(text: String, rules: [String]) throws {
        #expect(try PolicyParser.parse(ByteString(text)).map(\.text) == rules)
    }

    @Test(arguments: [
        #"key_prefix "" { policy = "read" key_prefix "secret/" { policy = "deny" } }"#,
        #"key_prefix "" { policy = "write" KEY "a" { policy = "read" } }"#,
        #"key "a" { policy = "read" operator = "deny" }"#,
        #"key "a" { policy = "read" key_prefx "b" { policy = "deny" } }"#,
        #"key "a" { policy = "read" sentinel { code = "x" key "b" { policy = "deny" } } }"#,
        #"service "a" { policy = "write" } intentions = "deny""#,
        #"namespace "n" { key "a" { policy = "deny" } }"#,
        #"{"key_prefix": {"": {"policy": "read", "secret/": {"policy": "deny"}}}}"#,
        #"{"key_prefix": {"": {"policy": "read"}}, "secret/": {"policy": "deny"}}"#,
        #"{"key": [{"a": [{"policy": "read"}]}], "b": [{"policy": "deny"}]}"#,
        #"{"key": {"a": {"policy": "read", "node": {"n": {"policy": "deny"}}}}}"#,
    ])
    func `a misplaced rule is refused`(text: String) {
        let error = #expect(throws: PolicyError.self) { try PolicyParser.parse(ByteString(text)) }
        #expect(error?.description.hasSuffix("check the braces") == true)
    }

    @Test(arguments: [
        (#"key "a" { policy = "read" intentions = "deny" }"#, "no effect in a key rule"),
        (#"key "a" { policy = "read" sentinel { code = "x" } }"#, "no effect in a key rule"),
        (#"namespace_prefix "" { acl = "read" }"#, "Roost has no namespaces"),
    ])
    func `what is ignored gets a warning`(text: String, advice: String) throws {
        #expect(try PolicyParser(ByteString(text)).warning?.contains(advice) == true)
    }

    @Test(arguments: [
        (#"key "a" {}"#, #"Invalid key policy: "" for "a" in line 1"#),
        (#"{"key": {"a": "write"}}"#, #"Invalid key policy: "" for "a" in line 1"#),
        (#"key "a" "b" { policy = "write" }"#, "Invalid key policy"),
        (
            "\n\nnode_prefix \"\" { policy = \"list\" }",
            #"Invalid node_prefix policy: "list" for "" in line 3"#
        ),
        (#"service "a" { policy = "read" intentions = "x" }"#, "Invalid service intentions policy"),
        (#"acl = "list""#, #"Invalid acl policy: "list""#),
        ("acl = \"read\"\nACL = \"write\"", "Failed to parse ACL rules: At 2:7: acl was already"),
        (#"{"operator": "deny", "operator": ""}"#, "Failed to parse ACL rules: At 1:"),
        (#"key "a" { policy = "deny" policy = "write" }"#, "Failed to parse ACL rules: At 1:36: "),
        (#"{"key": {"a": {"policy": "deny", "policy": "read"}}}"#, "Failed to parse ACL rules: "),
        (
            #"service "a" { policy = "read" intentions = "deny" intentions = "read" }"#,
            "Failed to parse ACL rules: At 1:"
        ),
        (#"key = "write""#, "Failed to parse ACL rules: At 1:7: "),
        ("\(deny)\nkey = \"x\"\n\(write)", "Failed to parse ACL rules: At 2:7: "),
        (#"key "a" { policy = true }"#, "Failed to parse ACL rules: At 1:20: "),
        (#"operator "" { policy = "write" }"#, "Failed to parse ACL rules: At 1:"),
        (#"key "a" { policy = "write""#, "Failed to parse ACL rules: At 1:"),
    ])
    func `errors name the line`(text: String, beginning: String) {
        let error = #expect(throws: PolicyError.self) { try PolicyParser.parse(ByteString(text)) }
        #expect(error?.description.hasPrefix(beginning) == true)
    }
}
