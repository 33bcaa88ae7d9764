import LogCommands
import Membership
import Raft
import Testing

/// What a server writes to ZooKeeper's dynamic file, and what it makes of that at its next start.
@Suite struct DynamicFileTests {
    private let other = "server.1=a:2888:3888:participant;0.0.0.0:2181"

    private func own(_ role: String, host: String = "0.0.0.0") -> String {
        "server.2=\(host):2888:3888:\(role);0.0.0.0:2181"
    }

    private func servers(_ lines: String...) throws -> [EnsembleServer] {
        try EnsembleServer.list(parsing: lines.joined(separator: ","))
    }

    private func settings(as role: String) throws -> EnsembleSettings {
        var settings = EnsembleSettings()
        (settings.serverID, settings.servers) = (2, try servers(other, own(role)))
        (settings.isReconfigEnabled, settings.followsEnsemble) = (true, true)
        return settings
    }

    @Test func `the own line takes its role from the ensemble, and keeps its addresses`() throws {
        let listed = try servers(other, own("participant", host: "b"))
        let lines = try settings(as: "observer").lines(following: listed, isAtStart: false)
        #expect(try lines == servers(other, own("participant")))
        #expect(try settings(as: "participant").lines(following: listed, isAtStart: false) == nil)
    }

    @Test
    func `a server that is removed keeps its file, and is an observer in it from its next start`()
        throws
    {
        let (settings, listed) = (try settings(as: "participant"), try servers(other))
        #expect(settings.lines(following: listed, isAtStart: false) == nil)
        #expect(
            try settings.lines(following: listed, isAtStart: true)
                == servers(other, own("observer"))
        )
    }

    /// It would promote itself, though a reconfig may have demoted it while it was away.
    @Test func `a rewritten role is no change of the settings`() throws {
        func hash(_ settings: EnsembleSettings, wasSetAsObserver: Bool?) -> UInt64 {
            settings.description(
                of: NodeID(2),
                at: "b:2888",
                listening: nil,
                wasSetAsObserver: wasSetAsObserver
            ).settingsHash
        }
        let described = hash(try settings(as: "observer"), wasSetAsObserver: nil)
        var rewritten = try settings(as: "participant")
        #expect(hash(rewritten, wasSetAsObserver: true) == described)
        rewritten.followsEnsemble = false
        #expect(hash(rewritten, wasSetAsObserver: true) != described)
    }
}
