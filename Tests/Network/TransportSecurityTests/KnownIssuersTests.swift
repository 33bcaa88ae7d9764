import Testing

@testable import TransportSecurity

@Suite struct KnownIssuersTests {
    private let root = IssuedName(serial: "01", issuer: "root")
    private let team = IssuedName(serial: "02", issuer: "root")

    @Test(arguments: [(10, false), (1, true)])
    func `a revoked CA concerns the leaves below it, or all if there were too many CAs`(
        countMax: Int,
        concernsOthers: Bool
    ) throws {
        var issuers = KnownIssuers(countMax: countMax)
        issuers.insert([root, team], above: "team")
        issuers.insert([root], above: "root")
        var revoked = RevocationList()
        revoked.insert(serial: "02", issuer: "")
        let removed = issuers.remove(revoked)
        #expect(removed?("team") == true && removed?("root") == concernsOthers)
        let again = issuers.remove(revoked)
        #expect(again == nil)
    }
}
