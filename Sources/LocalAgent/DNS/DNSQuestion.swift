import Bytes
import NIOCore

/// The parts of a DNS message that the agent looks at: it passes messages on, and only makes sure
/// that a response belongs to its query.
///
/// ```
/// | id 2 | flags 2 | counts 8 | question: name, type 2, class 2 | ...
/// ```
struct DNSQuestion: Equatable {
    let id: UInt16
    let isResponse: Bool
    /// Name, type and class, with the name in lower case; empty if there is not exactly one.
    let question: [UInt8]

    private static let headerBytes = 12
    private static let responseFlag: UInt16 = 0x8000

    /// Nil: shorter than a header.
    init?(_ message: ByteBuffer) {
        let start = message.readerIndex
        guard message.readableBytes >= Self.headerBytes,
            let id: UInt16 = message.getInteger(at: start),
            let flags: UInt16 = message.getInteger(at: start + 2),
            let count: UInt16 = message.getInteger(at: start + 4)
        else { return nil }
        self.id = id
        isResponse = flags & Self.responseFlag != 0
        question = count == 1 ? Self.question(message, start + Self.headerBytes) : []
    }

    private static func question(_ message: ByteBuffer, _ start: Int) -> [UInt8] {
        var end = start
        while let length: UInt8 = message.getInteger(at: end), length > 0, length < 64 {
            end += Int(length) + 1
        }
        guard message.getInteger(at: end, as: UInt8.self) == 0 else { return [] }
        let bytes = message.getBytes(at: start, length: end - start + 5) ?? []
        return bytes.map(\.lowercased)
    }

    /// Whether this response answers a query with this ID.
    func answers(_ query: DNSQuestion, id: UInt16) -> Bool {
        isResponse && self.id == id && (question == query.question || question.isEmpty)
    }

    /// "Server failure" for a query: its header and question with another result.
    static func failure(of query: ByteBuffer) -> ByteBuffer {
        let question = DNSQuestion(query)?.question.count ?? 0
        var response = ByteBuffer()
        let bytes = query.getBytes(at: query.readerIndex, length: headerBytes + question) ?? []
        response.writeBytes(bytes)
        let flags: UInt16 = query.getInteger(at: query.readerIndex + 2) ?? 0
        // The operation and "recursion desired" stay.
        response.setInteger(responseFlag | flags & 0x7900 | 2, at: 2)
        response.setInteger(UInt16(question == 0 ? 0 : 1), at: 4)
        for place in [6, 8, 10] { response.setInteger(UInt16(0), at: place) }
        return response
    }
}
