import AdminProtocol
import HTTP
import Testing

@testable import ConsulServer

@Suite struct AdminResponseTests {
    static let responses: [(AdminResponse, Response)] = [
        (.done, .json([])),
        (.changed, .json(Array("true".utf8))),
        (.content([0x31]), .json([0x31])),
        (.unhealthy(report: [0x31]), .json([0x31], status: 429)),
        (.notLeader, .text(500, "not the leader; retry")),
        (.failure(.malformed("why")), .text(400, "why")),
        (.failure(.denied("why")), .text(403, "why")),
        (.failure(.notFound("why")), .text(404, "why")),
        (.failure(.conflict("why")), .text(409, "why")),
        (.failure(.failed("why")), .text(500, "why")),
        (.failure(.unavailable("why")), .text(503, "why")),
    ]

    @Test(arguments: responses)
    func `each response has its status and body`(response: AdminResponse, expected: Response) {
        #expect(Response(response, content: .json) == expected)
    }

    @Test func `Consul's form has one body for success and one status for errors`() {
        let form = AdminResponseForm.consul(success: "1")
        #expect(form.applied(to: .changed) == .content([0x31]))
        #expect(form.applied(to: .failure(.conflict("why"))) == .failure(.failed("why")))
    }
}
