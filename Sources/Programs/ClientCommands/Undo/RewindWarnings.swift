import Moments
import RoostClient

/// Checks of a rewind that may do more than its words say.
extension Reversal {
    /// Throws if a neighbour of the prefix was changed. A deleted one would come back.
    func refuseNeighbours(changedAfter index: UInt64) async throws {
        guard let openPrefix else { return }
        let history = HistoryClient(client: client.quiet, subject: .prefix(openPrefix.name))
        try await history.scan { change in
            guard change.index > index else { return false }
            try openPrefix.refuseNeighbours(among: change.key.map { [$0] } ?? [])
            return true
        }
    }

    /// Warns if the moment may not be the one that the user means.
    func warn(of point: PointInTime, _ subject: Subject, _ preview: ReversalReport) async {
        guard preview.count > 0, case .time(let time) = point, time % 1_000 == 0 else { return }
        // `date` drops the fraction, so a time that was taken just after a write lies before it.
        let end = TimeText.text(milliseconds: min(time + 999, TimeText.nowMilliseconds))
        let route = ReversalRoute(rewinding: subject, to: end, client: client.quiet)
        guard let later = try? await route.preview().to, later > preview.to else { return }
        let history = HistoryClient(client: client.quiet, subject: subject)
        _ = try? await history.scan(before: later + 1, pageItems: 1) { change in
            guard change.index > preview.to else { return false }
            Terminal.printError(
                "warning: change \(change.index) was made within that second, and is reverted too; "
                    + "to keep it, write --to \(change.index)"
            )
            return false
        }
    }
}
