import Bytes
import HTTP
import Testing

@Suite struct ResponseParserTests {
    private static let success = "HTTP/1.1 200 OK\r\n"

    /// The text arrives byte by byte.
    private func head(_ text: String, from sender: ResponseParser.Sender) throws -> ReceivedHead? {
        var parser = ResponseParser(from: sender)
        var bytes: [UInt8] = []
        for byte in text.utf8 {
            bytes.append(byte)
            if let head = try parser.parse(bytes.rawSpan) { return head }
        }
        return nil
    }

    @Test func `the head says where the body ends`() throws {
        let cases: [(String, BodyReader.Framing)] = [
            (Self.success + "CONTENT-length:\t12 \r\n\r\n", .length(12)),
            (Self.success + "Content-Length: 1\r\nTransfer-Encoding: Chunked\r\n\r\n", .chunked),
            ("HTTP/1.0 200\nA:\n\n", .untilClose),
            ("HTTP/1.1 304 Not Modified\r\nContent-Length: 5\r\n\r\n", .length(0)),
        ]
        for (text, body) in cases {
            for sender in [ResponseParser.Sender.api, .service] {
                let found = try head(text + "body", from: sender)
                #expect(found?.body == body)
                #expect(found?.byteCount == text.utf8.count)
            }
        }
    }

    @Test func `index and hash of the API are found`() throws {
        let text =
            Self.success + "X-Consul-Contenthash: ab\r\nX-Consul-Index: \(UInt64.max)\r\n\r\n"
        let found = try #require(try head(text, from: .api))
        #expect(found.index == UInt64.max)
        #expect(Array(text.utf8)[found.contentHash] == [97, 98])
    }

    @Test(arguments: ["", "-1", "1x", "9223372036854775808", "18446744073709551616"])
    func `a length must be a number that fits`(_ value: String) {
        for sender in [ResponseParser.Sender.api, .service] {
            #expect(throws: ResponseError.contentLength(value)) {
                try head(Self.success + "Content-Length: \(value)\r\n\r\n", from: sender)
            }
        }
    }

    @Test func `a service is judged line by line, the API by its whole head`() throws {
        let cases: [(String, ResponseError)] = [
            ("SSH-2.0", .notHTTP([83])), ("HTTP/1.1\r\n", .statusLine("HTTP/1.1")),
            ("HTTP/1.1 2000 OK\r\n", .statusCode("2000")),
            (Self.success + "A\r\n", .fieldLine("A")),
        ]
        for (text, error) in cases {
            #expect(throws: error) { try head(text, from: .service) }
            #expect(try head(text, from: .api) == nil)
        }
        #expect(throws: ResponseError.self) { try head("SSH-2.0\r\n\r\n", from: .api) }
        #expect(try head(Self.success + "A\r\n\r\n", from: .api)?.status == 200)
    }

    @Test func `a folded field of a service is one line`() throws {
        let text = Self.success + "Location:\r\n a \r\n\tb\r\n \r\n\r\n"
        #expect(try head(text, from: .service)?.location == "a b")
    }
}
