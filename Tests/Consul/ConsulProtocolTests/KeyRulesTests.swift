import ConsulProtocol
import Testing

@Suite("Keys that others may read as a path")
struct KeyRulesTests {
    @Test(
        "a parent segment, also one that is escaped again, and a space at either end",
        arguments: [
            ("a/b", true), ("a/", true), ("", true), ("a..b/c", true), ("...", true),
            ("a b", true), ("100%", true), ("%zz", true), ("..", false), ("a/../b", false),
            ("a/..", false), ("%2e%2E/a", false), ("a%2f..%2Fb", false), ("a\\..\\b", false),
            (" a", false), ("a ", false),
        ]
    )
    func keys(_ key: String, _ isValid: Bool) {
        #expect((KeyRules.validationError(of: Array(key.utf8)) == nil) == isValid)
    }
}
