import Platform
import Testing

@testable import TransportSecurity

@Suite struct RetirementTests {
    private func serial(_ generation: UInt64, _ random: UInt64 = 0) -> String {
        Retirement.serial(inGeneration: generation, random: random)
            .map { ($0 < 16 ? "0" : "") + String($0, radix: 16, uppercase: true) }.joined()
    }

    @Test func `a retirement ends the earlier generations, except the kept certificate`() {
        let retirement = Retirement(holder: "programs/a", generation: 7, kept: serial(3, 1))
        let serials = [serial(0), serial(3, 1), serial(3, 2), serial(6), serial(7), serial(.max)]
        let ended = serials.map { retirement.ends(serial: $0, issuer: "CN=any") }
        #expect(ended == [true, false, true, true, false, false])
    }

    @Test func `a removal bans the name at every CA, and a retirement only at the named ones`() {
        let removal = Retirement(holder: "programs/a", generation: 1)
        let retirement = Retirement(holder: "programs/a", generation: 1, issuers: "CN=a\nCN=b")
        #expect(removal.ends(serial: "0A", issuer: "CN=c"))
        #expect(retirement.ends(serial: "0A", issuer: "CN=b"))
        #expect(!retirement.ends(serial: "0A", issuer: "CN=c"))
    }

    @Test func `a program and a server with one name are different holders`() {
        func holders(_ names: [String], _ commonName: String) -> [String] {
            CertificateFacts.holders(named: names, commonNames: [commonName])
        }
        #expect(holders(["n1.server.dc1.roost", "server.dc1.roost"], "N1") == ["servers/n1"])
        #expect(holders(["n1"], "n1") == ["programs/n1"])
        #expect(holders(["n1.server.dc1.roost"], "app") == ["servers/n1", "programs/app"])
    }

    @Test func `without a common name, a program is known by its DNS names, and a server is not`() {
        func holders(_ names: String...) -> [String] {
            CertificateFacts.holders(named: names, commonNames: [])
        }
        #expect(holders("a.svc", "a") == ["programs/a.svc", "programs/a"])
        #expect(holders("n1.server.dc1.roost", "roost") == ["servers/n1"])
        #expect(holders("server.dc1.roost", "roost").isEmpty)
    }

    @Test func `a use is forgotten after its time, or behind twice as many others`() {
        let uses = RecentUses<Int>(countMax: 2)
        for number in 1...5 { uses.note(number, now: Int64(number)) }
        #expect(uses.all(now: 5) == [3, 4, 5])
        #expect(uses.all(now: 4 + UseLimits.recentMilliseconds) == [5])
    }

    @Test func `an end is near in the last quarter of a life, and at most for 30 days`() {
        let day: Int64 = 86_400
        #expect(ChainExpiry.warningTime(from: 0, to: 4 * day) == 3 * day)
        #expect(ChainExpiry.warningTime(from: 0, to: 365 * day) == 335 * day)
        #expect(ChainExpiry.warningTime(from: nil, to: 40 * day) == 10 * day)
    }
}
