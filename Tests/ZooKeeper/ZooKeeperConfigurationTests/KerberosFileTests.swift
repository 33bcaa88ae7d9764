import Settings
import Testing

/// The realm of a krb5.conf with `includedir` was not found, so clients got other names than from
/// ZooKeeper.
@Suite struct KerberosFileTests {
    private func machine(_ text: String, beside files: [String: String] = [:]) -> Machine {
        var all = files
        (all["/j"], all["/k"]) = ("Server { a.Krb5LoginModule required; };", text)
        var machine = Machine(Machine.standalone, files: all)
        machine.environment["JVMFLAGS"] =
            "-Djava.security.auth.login.config=/j -Djava.security.krb5.conf=/k"
        return machine
    }

    private func defaults(_ realm: String) -> String {
        "[libdefaults]\n default_realm = \(realm)\n"
    }

    @Test(arguments: [
        ("realm", "IN"), ("10-a_B", "IN"), ("a.b.conf", "IN"), (".a.conf", "OWN"), ("a~", "OWN"),
        ("a.conf.rpmsave", "OWN"), ("README.md", "OWN"),
    ])
    func `a directory's file counts by its name`(name: String, realm: String) throws {
        let machine = machine(
            "includedir /i\n" + defaults("OWN"),
            beside: ["/i/\(name)": defaults("IN")]
        )
        #expect(try machine.texts(.kerberosRealm) == [realm])
    }

    @Test func `the first realm counts, at any depth`() throws {
        let files = [
            "/i/b": defaults("B"), "/i/a": "include\t/one\n", "/one": "include /two",
            "/two": "[libdefaults]\n X = {\n default_realm = NO\n }\n default_realm = A\n",
        ]
        #expect(try machine("includedir /i", beside: files).texts(.kerberosRealm) == ["A"])
    }

    @Test func `a section goes on after an include`() throws {
        let text = "[libdefaults]\n# include /none\ninclude /r\ndefault_realm = A\n"
        let machine = machine(text, beside: ["/r": "[realms]\n"])
        #expect(try machine.texts(.kerberosRealm) == ["A"])
    }

    @Test(arguments: [
        ("include /none", "no file /none"), ("includedir /none", "/none cannot be read"),
        ("include /k", "includes itself"),
    ])
    func `what cannot be included is an error`(line: String, reason: String) {
        let refusal = machine("\(line)\n" + defaults("A")).refusal
        #expect(refusal.contains(reason) && refusal.contains("/k:1"))
    }
}
