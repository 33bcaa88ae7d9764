import Bytes
import DNSProtocol
import IPAddresses
import Testing

@Suite("Messages from and to recursors")
struct RecursionTests {
    private let name: DomainName
    private let query: Query

    init() throws {
        name = try #require(DomainName("www.example.com"))
        query = Query(id: 9, name: name, type: .a, edns: Query.EDNS(payloadBytes: 65_535))
    }

    private func address(_ name: DomainName, _ last: UInt32, _ seconds: UInt32 = 60) -> Record {
        Record(name, secondsToLive: seconds, .address(.v4(last)))
    }

    private func message(
        _ records: [Record],
        _ code: ResponseCode = .noError,
        to query: Query
    ) -> [UInt8] {
        var response = DNSResponse(code)
        response.answers = records
        return response.stream(to: query)
    }

    @Test("a recursor can parse the query, and gets no larger message size than is wanted")
    func forwarded() throws {
        let forwarded = query.forwarded(id: 7, payloadBytesMax: 4_096)
        guard case .query(let parsed) = Query.read(forwarded.message.rawSpan) else {
            Issue.record("no query")
            return
        }
        #expect(parsed.id == 7 && parsed.name == name && parsed.type == .a)
        #expect(parsed.edns?.payloadBytes == 4_096)
    }

    @Test("only a response to the same question counts")
    func reply() throws {
        #expect(query.reply(in: message([], to: query).rawSpan) == .response(.noError))
        let missing = message([], .nameError, to: query)
        #expect(query.reply(in: missing.rawSpan) == .response(.nameError))
        #expect(query.reply(in: message([], .refused, to: query).rawSpan) == .failure)
        var other = query
        other.name = try #require(DomainName("WWW.example.COM"))
        #expect(query.reply(in: message([], to: other).rawSpan) == .response(.noError))
        other.type = .aaaa
        #expect(query.reply(in: message([], to: other).rawSpan) == .unrelated)
        // An error without the question, and success without it.
        for (code, reply) in [(UInt8(1), Query.Reply.failure), (0, .unrelated)] {
            let head = [0, 9, 0x80, code] + [UInt8](repeating: 0, count: 8)
            #expect(query.reply(in: head.rawSpan) == reply)
        }
        #expect(query.reply(in: query.message.rawSpan) == .unrelated)
    }

    /// A service's alias, and what a recursor says of the name behind it.
    private func resolved(_ records: [Record], recordsMax: Int = .max) throws -> [UInt8] {
        let service = try #require(DomainName("web.service.consul"))
        var response = DNSResponse()
        response.answers = [Record(service, secondsToLive: 30, .cname(name))]
        let found = message(records, to: query)
        response.add(found.rawSpan, of: name, recordsMax: recordsMax)
        return response.stream(to: Query(name: service, type: .a))
    }

    @Test("what an alias leads to is added, with no longer TTL than the alias has")
    func chain() throws {
        let target = try #require(DomainName("lb.example.com"))
        let other = try #require(DomainName("other.example.com"))
        let alias = Record(name, secondsToLive: 60, .cname(target))
        let all = try resolved([address(other, 1), address(target, 5, 20), alias])
        #expect(all[7] == 3)
        #expect(Array(all.suffix(10)) == [0, 0, 0, 20, 0, 4, 0, 0, 0, 5])
        let long = try resolved([alias, address(target, 5, 90)])
        #expect(Array(long.suffix(10)) == [0, 0, 0, 30, 0, 4, 0, 0, 0, 5])
        #expect(try resolved([alias, address(target, 5)], recordsMax: 1)[7] == 2)
    }

    @Test("aliases that lead to each other add nothing")
    func loop() throws {
        let target = try #require(DomainName("lb.example.com"))
        let there = Record(name, secondsToLive: 60, .cname(target))
        let back = Record(target, secondsToLive: 60, .cname(name))
        #expect(try resolved([there, back])[7] == 1)
    }

    @Test("no message traps, whatever bytes it has and wherever it ends")
    func damaged() throws {
        let target = try #require(DomainName("lb.example.com"))
        let alias = Record(name, secondsToLive: 60, .cname(target))
        let six = Record(target, secondsToLive: 60, .address(.v6(high: 1, low: 2)))
        let whole = message([alias, six, address(target, 5)], to: query)
        func read(_ bytes: [UInt8]) {
            var response = DNSResponse()
            response.add(bytes.rawSpan, of: name, recordsMax: .max)
            #expect(response.additional.count <= 3)
            _ = query.reply(in: bytes.rawSpan)
        }
        for count in 0..<whole.count { read(Array(whole.prefix(count))) }
        for place in whole.indices {
            for byte in [0, 1, 0x3f, 0x40, 0xc0, 0xc1, 0xff] as [UInt8] {
                var damaged = whole
                damaged[place] = byte
                read(damaged)
            }
        }
    }
}
