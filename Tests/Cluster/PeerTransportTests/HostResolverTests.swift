import NIOCore
import NIOPosix
import Platform
import Synchronization
import Testing

@testable import PeerTransport

@Suite(.timeLimit(.minutes(1))) struct HostResolverTests {
    private let loop = MultiThreadedEventLoopGroup.singleton.next()
    private let caching = HostResolver.Caching(milliseconds: 0, namesMax: 8, servesExpired: true)

    /// A name that got no response kept all other lookups waiting.
    @Test func `a silent name times out, and holds up no other`() async throws {
        let released = AutoResetEvent()
        let resolver = HostResolver(caching: caching) { name throws(HostLookup.Failure) in
            if name == "silent" { released.wait(milliseconds: 60_000) }
            return ["127.0.0.1"]
        }
        var impatient = PeerLimits()
        impatient.lookupMilliseconds = 1
        await #expect(throws: DialError.self) {
            try await resolver.addresses(of: "silent", on: loop, impatient).get()
        }
        #expect(try await resolver.addresses(of: "other", on: loop, PeerLimits()).get().count == 1)
        let late = resolver.addresses(of: "silent", on: loop, PeerLimits())
        released.signal()
        #expect(try await late.get() == ["127.0.0.1"])
    }

    @Test func `a name keeps its addresses while lookups find none, and takes new ones`()
        async throws
    {
        let responses = Responses()
        let resolver = HostResolver(caching: caching) { _ throws(HostLookup.Failure) in
            responses.next()
        }
        var seen: [[String]] = []
        while seen.last != ["127.0.0.2"] {
            let found = try await resolver.addresses(of: "name", on: loop, PeerLimits()).get()
            if seen.last != found { seen.append(found) }
        }
        #expect(seen == [["127.0.0.1"], ["127.0.0.2"]])
    }

    private final class Responses: Sendable {
        private let left = Mutex([["127.0.0.1"], [], []])

        func next() -> [String] { left.withLock { $0.isEmpty ? ["127.0.0.2"] : $0.removeFirst() } }
    }
}
