import Membership
import PeerProtocol
import Testing

@Suite struct FirstMemberTests {
    /// Of n1, when n2 and n3 have ZooKeeper's files up to these zxids.
    private func decision(imported: UInt64?, others: [UInt64]) -> FirstMember.Decision {
        var settings = MembershipSettings(name: "n1", address: "h1:1")
        settings.listed = (1...3).map { .init(name: "n\($0)", address: "h\($0):1") }
        settings.importedZxid = imported
        let responses = others.enumerated().map { place, zxid in
            var other = Introduction(server: entry(UInt8(place + 2)), datacenter: "dc1")
            other.firstIndex = zxid + 1
            return InquiryResponse(from: other.server.address, .introduction(other))
        }
        return FirstMember(settings, foundingID: id(50), directoryID: id(1)).decide(responses)
    }

    @Test func `an import is served only if no other server has later writes`() {
        #expect(decision(imported: 7, others: [7, 0]) == .serve)
        #expect(decision(imported: nil, others: [7, 8]) == .serve)
        #expect("\(decision(imported: 7, others: [8]))".hasPrefix("wait"))
        #expect("\(decision(imported: 7, others: [8, 7]))".contains("import on n2"))
        #expect("\(decision(imported: 7, others: [8, 9]))".contains("import on n3"))
    }
}
