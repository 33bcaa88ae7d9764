import Testing

@testable import ZooKeeperServer

@Suite struct SubjectSpellingTests {
    @Test(arguments: [
        ("CN=admin, O=Example,  C=US", "CN=admin,O=Example,C=US"),
        (#"CN=a b, O="A, Inc.", C=US"#, #"CN=a b,O=A\, Inc.,C=US"#),
        (#"CN=a\\, O=\"b\""#, #"CN=a\\,O=\"b\""#),
    ])
    func `a subject as keytool prints it is its ID`(_ printed: String, _ id: String) {
        #expect(SubjectSpelling.id(of: printed) == id)
        #expect(SubjectSpelling.id(of: id) == id)
    }
}
