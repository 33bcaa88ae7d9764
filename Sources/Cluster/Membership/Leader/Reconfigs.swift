import AdminProtocol
import LogCommands
import Raft
import Replica
import StateMachine

/// A ZooKeeper client's reconfig. It ends when the servers that lose their votes have lost them, so
/// that they may be stopped.
extension Planner {
    func reconfigure(_ request: Reconfiguration, isAllowed: Bool, mayWait: Bool) -> Steps? {
        // Members that have just started are about to catch up, and to describe themselves.
        let isSettling = membership.members.contains {
            view.health.members[$0] != nil && (!view.isSynced($0) || view.entry(of: $0) == nil)
        }
        if isSettling, mayWait { return nil }
        let command: EnsembleCommand
        do { command = try request.command(for: view.ensemble, synced: view.synced) } catch {
            return [.refuseReconfig(error)]
        }
        // ZooKeeper reports all other errors first.
        guard isAllowed else { return [.refuseReconfig(.noAuth)] }
        return [
            .start(.apply(command.encode(request.header))),
            .decide(.reconfigOutcome(command, before: view.ensemble)),
        ]
    }

    func conclude(_ command: EnsembleCommand, on before: Ensemble, outcome: Outcome?)
        throws(AdminError) -> Steps
    {
        if case .znode(.failed(let error))? = outcome { return [.refuseReconfig(error)] }
        guard case .znode(.stat(let stat))? = outcome else {
            throw .failed("unexpected result of the reconfig")
        }
        var ensemble = before
        ensemble.apply(command, at: stat.mzxid)
        let servers = ensemble.listed.map(\.line).joined(separator: ",")
        let result = ReconfigurationResult.done(text: Array(ensemble.text.utf8), stat)
        return [
            .notice("reconfigured by a client", ["servers": servers]),
            .decide(.reconfigVotes(version: ensemble.version)), .respond(.content(result.encoded)),
        ]
    }

    /// - Parameter version: the ensemble's version after the reconfig.
    func followEnsemble(version: UInt64, autopilot: Autopilot) -> Steps? {
        guard view.isSettled, view.ensemble.version >= version else { return nil }
        let leaving = view.votersToDemote
        guard let changes = autopilot.voteChanges(in: view, waitsForStability: false) else {
            return leaving.isEmpty ? [] : nil
        }
        let isLast = leaving.allSatisfy {
            changes.contains(.demote($0)) || changes.contains(.remove($0))
        }
        return changeVotes(changes) + (isLast ? [] : [.decide(.reconfigVotes(version: version))])
    }
}

extension Procedure.Step {
    static func refuseReconfig(_ error: ZnodeError) -> Self {
        respond(.content(ReconfigurationResult.failed(error).encoded))
    }
}
