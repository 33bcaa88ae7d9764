import Testing

@testable import AgentAPI

@Suite struct StreamHubTests {
    /// Takes a piece only when it is told to.
    private final class SlowClient {
        var text = ""
        var written: (() -> Void)?
        var isAllowed = true
        var endReason: String?

        func pump(_ stream: AgentStream, from hub: StreamHub) -> StreamPump? {
            let outlet = StreamPump.Outlet(
                authorize: { $0(self.isAllowed) },
                send: { bytes, written in
                    self.text += String(decoding: bytes, as: UTF8.self)
                    self.written = written
                },
                end: { self.endReason = $0 }
            )
            return StreamPump(stream, from: hub, to: outlet) {}
        }
    }

    private let hub = StreamHub()
    private let client = SlowClient()

    private func line(_ message: String, _ level: MonitorLevel = .info) -> MonitorLine {
        MonitorLine(time: 1_050, level: level, message: message)
    }

    @Test func `lines have the forms of Consul's, and stay one line`() {
        let line = MonitorLine(
            time: 1_050,
            level: .info,
            message: "a",
            fields: ["k": "x\ny", "b": "1"]
        )
        let text = #"1970-01-01T00:00:01.050Z [INFO]  roost: a: b=1 k="x\ny""#
        #expect(line.bytes(asJSON: false) == Array("\(text)\n".utf8))
        let json =
            #"{"@level":"info","@message":"a","@module":"roost","#
            + #""@timestamp":"1970-01-01T00:00:01.050000Z","b":"1","k":"x\ny"}"#
        #expect(line.bytes(asJSON: true) == Array("\(json)\n".utf8))
    }

    @Test func `the lowest level is that of the clients that are there`() throws {
        let quiet = try #require(client.pump(.log(.warn, asJSON: false), from: hub))
        let loud = try #require(SlowClient().pump(.log(.trace, asJSON: true), from: hub))
        #expect(hub.lowestLevel == .trace)
        hub.publish(line("low", .debug))
        quiet.resume()
        #expect(client.text == "")
        loud.close()
        #expect(hub.lowestLevel == .warn)
        quiet.close()
        #expect(hub.lowestLevel == nil)
    }

    @Test func `a slow client loses the newest lines, and is told how many`() throws {
        let pump = try #require(client.pump(.log(.info, asJSON: false), from: hub))
        let long = String(repeating: "x", count: AgentAPILimits.streamBytesMax / 4)
        for _ in 0..<10 {
            hub.publish(line(long))
            pump.resume()
        }
        #expect(client.text.utf8.count { $0 == 10 } == 1)
        client.written?()
        pump.resume()
        #expect(client.text.utf8.count { $0 == 10 } == 5)
        #expect(client.text.hasSuffix("dropped 6 lines, since this client reads too slowly\n"))
    }

    @Test func `a client that has lost its right gets no further line`() throws {
        let pump = try #require(client.pump(.log(.info, asJSON: false), from: hub))
        client.isAllowed = false
        hub.publish(line("secret"))
        pump.resume()
        #expect(client.text == "" && client.endReason != nil && hub.lowestLevel == nil)
    }
}
