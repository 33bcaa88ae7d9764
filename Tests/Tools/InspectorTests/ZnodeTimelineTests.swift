import Bytes
import LogCommands
import Raft
import Testing

@testable import roost_log

/// Entries of level 4 that delete a znode, as a search of the log alone follows them.
@Suite struct ZnodeTimelineTests {
    /// Whether /a/t, created at time 0 with a TTL of 100, is left after this command.
    private func isLeft(after command: Command, at time: Int64 = 0) -> Bool {
        let creation = CreateOperation(
            path: "/a/t",
            data: [],
            flags: 5,
            request: .timeToLive(milliseconds: 100),
            options: .allowsTimeToLive
        )
        let payloads = [
            Command.createZnode(creation, .none).encode(CommandHeader()),
            command.encode(CommandHeader(timeMilliseconds: time)),
        ]
        let matcher = EntryMatcher(.znode("/a/t"))
        var timeline = SubjectTimeline(.znode("/a/t"), item: nil, isSure: true)
        for payload in payloads {
            guard matcher.wants(payload.rawSpan) else { continue }
            let entry = Entry(index: LogIndex(7), term: Term(2), kind: .normal, payload: payload)
            _ = timeline.step(entry, DescribedEntry(entry))
        }
        return timeline.item != nil
    }

    @Test func `it goes with a tree above it, and with an expiry that is due`() {
        let tree = DeleteTreeOperation(path: "/a", countMax: 9)
        #expect(!isLeft(after: .deleteZnodeTree(tree, .none)))
        #expect(!isLeft(after: .multi([.deleteTree(tree)], .none)))
        #expect(isLeft(after: .deleteZnodeTree(.init(path: "/a/t2", countMax: 9), .none)))
        #expect(isLeft(after: .expireZnode(path: "/a/t"), at: 100))
        #expect(!isLeft(after: .expireZnode(path: "/a/t"), at: 101))
    }
}
