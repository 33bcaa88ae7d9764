import Foundation
import NIOCore
import Replica
import Testing
import VirtualReplica

@testable import MembershipDriver

/// A barrier has no timeout in the replica: when the leader was lost, a backup waited forever.
@Suite struct OneShotRequestTests {
    @Test func `a barrier times out, and its late completion is dropped`() throws {
        let url = FileManager.default.temporaryDirectory
            .appendingPathComponent("request-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: url) }
        let replica = try VirtualReplica(directory: url.path)
        replica.isPaused = true
        var responses: [String] = []
        func ask() {
            let request = OneShotRequest(replica: replica.port, loop: replica.eventLoop)
            request.barrier().assumeIsolated().whenSuccess { responses.append("\($0)") }
        }
        ask()
        try replica.advance(milliseconds: Int64(MemberLimits.oneShotMilliseconds) - 1)
        #expect(responses == [])
        try replica.advance(milliseconds: 1)
        #expect(responses == ["\(Completion.refused(.timedOut))"])
        try replica.resume()
        #expect(responses.count == 1)
        ask()
        try replica.settle()
        #expect(responses.count == 2)
        #expect(responses.last == "\(Completion.barrier(index: 0))")
    }
}
