import ChangeRecords
import ConsulProtocol
import ConsulServer
import HTTP
import HistoryStore
import LogCommands
import Replica
import StateMachine
import ZnodeAccess

/// /v1/roost/undo and /v1/roost/rewind.
///
/// A worker gathers `PastVersions` from this server's history, and compares them with one snapshot
/// of the state: that is the `ReversalPlan`. GET reports it. PUT proposes it as one entry of
/// conditional writes, so all members apply it alike whatever history they keep, and all of it or
/// nothing. A write that gets in between fails the entry if it is to one of its names; otherwise
/// the result is as if that write had come afterwards.
struct ReversalHandler: Sendable {
    let settings: ZnodeSettings

    private struct Planned: Sendable {
        let report: ReversalReport
        /// Of the snapshot.
        let index: UInt64
        /// Nil: there is nothing to change.
        let command: ReversalCommand?
    }

    private struct Job: Sendable {
        let wanted: ReversalRequest
        let walk: HistoryWalk
        let rights: ReversalRights
        let policy: WritePolicy
        let limits: ConsulLimits

        func run(in view: borrowing StateView) throws(StateError) -> Result<Planned, Response> {
            do { return .success(try plan(in: view)) } catch let error as StateError {
                throw error
            } catch let refusal as Response {
                return .failure(refusal)
            } catch {
                return .failure(.text(500, "failed to read the history: \(error)"))
            }
        }

        private func plan(in view: borrowing StateView) throws -> Planned {
            let versions = try PastVersions(
                of: wanted.scope,
                from: walk,
                rights: rights,
                limits: limits,
                in: view
            )
            let plan = try ReversalPlan(versions, for: wanted, in: view)
            // Also for a preview, which so tells if it is too large.
            let command =
                plan.steps.isEmpty ? nil : try ReversalCommand(plan, rights: rights, policy: policy)
            return Planned(
                report: try ReversalReport(plan, for: wanted, limits: limits, in: view),
                index: try view.summary.clientIndex,
                command: command
            )
        }
    }

    func handle(
        _ wanted: ReversalRequest,
        _ request: Request,
        on loop: ConsulLoop
    ) throws(StateError) -> HandlerAction {
        if let wait = request.wait(for: .consistent, on: loop) { return wait }
        guard loop.replica.history.isOn else { return .respond(.withoutHistory) }
        guard loop.level >= .seven else {
            let text =
                "this needs the cluster at level 7, and it is at level \(loop.level); upgrade all "
                + "servers, and if the level is held run roost raft level --raise"
            return .respond(.text(501, text))
        }
        let job = Job(
            wanted: wanted,
            walk: HistoryWalk(history: loop.replica.history),
            rights: ReversalRights(request, settings: settings, on: loop),
            policy: settings.writes,
            limits: loop.limits
        )
        return .respondLater { response in
            response.read { view throws(StateError) in
                try job.run(in: view)
            } then: { result, loop in
                Self.action(after: job, with: result, on: loop)
            }
        }
    }

    private static func action(
        after job: Job,
        with result: Result<Planned, Response>,
        on loop: ConsulLoop
    ) -> HandlerAction {
        guard job.rights.isCurrent(on: loop) else {
            return .respond(.rightsChanged)
        }
        switch result {
        case .failure(let refusal): return .respond(refusal)
        case .success(let planned):
            let report = planned.report
            if job.wanted.isPreview { return .respond(report.response(index: planned.index)) }
            guard let command = planned.command else { return .respond(report.response(index: 0)) }
            let kind = ResponseKind.entry { [names = command.names] outcome, index in
                ReversalCommand.refusal(in: outcome, names: names) ?? report.response(index: index)
            }
            return .propose([command.payload], kind)
        }
    }
}
