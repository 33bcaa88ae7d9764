import ConsulProtocol
import NIOCore
import Testing

@testable import LocalAgent

@Suite struct EventSplitterTests {
    private static let start = "retry: 1000\nevent: start\nid: 4\ndata: {\"Index\":4}\n\n"

    private func change(_ id: String, bytes: Int = 1) -> String {
        "event: change\nid: \(id)\ndata: \(String(repeating: "7", count: bytes))\n\n"
    }

    private func error(_ reason: ServerEvent.Reason) -> String {
        String(decoding: ServerEvent.error(reason, message: "why"), as: UTF8.self)
    }

    private func feed(_ body: String, to splitter: inout EventSplitter, by size: Int) -> String {
        var (input, passed) = (ByteBuffer(string: body), "")
        while input.readableBytes > 0,
            let piece = input.readSlice(length: min(size, input.readableBytes))
        {
            passed += text(splitter.split(piece))
        }
        return passed
    }

    @Test(arguments: [1, 2, 7, 1_000])
    func `two servers' streams become one, wherever the first is cut`(size: Int) {
        let body = change("5.0") + change("5")
        for cut in 0..<body.utf8.count {
            var splitter = EventSplitter(heldBytesMax: 1_000)
            var passed = feed(Self.start + body.prefix(cut), to: &splitter, by: size)
            let rest = splitter.lastID == "4" ? body : change("5")
            splitter.resume()
            passed += feed(Self.start + rest, to: &splitter, by: size)
            #expect(passed == Self.start + body)
            #expect(splitter.lastID == "5")
        }
    }

    @Test(arguments: [1, 100])
    func `a long event is passed on in parts, and counts only when it is whole`(size: Int) {
        var splitter = EventSplitter(heldBytesMax: 200)
        let body = Self.start + change("9", bytes: 1_000)
        #expect(feed(String(body.dropLast()), to: &splitter, by: size) == body.dropLast())
        #expect(splitter.isWithinEvent && splitter.lastID == "4")
        #expect(feed("\n", to: &splitter, by: size) == "\n")
        #expect(!splitter.isWithinEvent && splitter.lastID == "9")
    }

    @Test func `only an error that another server would repeat reaches the client`() {
        var splitter = EventSplitter(heldBytesMax: 1_000)
        #expect(feed(Self.start + error(.unavailable), to: &splitter, by: 9) == Self.start)
        #expect(splitter.farewell != nil && !splitter.isEnded && !splitter.isTooOld)
        splitter.resume()
        #expect(feed(Self.start + error(.tooOld), to: &splitter, by: 9) == "")
        #expect(splitter.isTooOld && !splitter.isEnded)
        splitter.resume()
        #expect(feed(Self.start + error(.denied), to: &splitter, by: 9) == error(.denied))
        #expect(splitter.isEnded)
    }
}
