import ArgumentParser
import LogCommands

/// The protections of a restore that its user can give up.
struct RestoreChoices: ParsableArguments {
    @Flag(help: "Keep another cluster's sessions, and grant locks at once.")
    var noLockDelay = false
    @Flag(help: "Also undo deletions and changes of tokens, policies, roles and access lists.")
    var reviveTokens = false
    @Option(
        help: .init(
            "present or snapshot: a znode's list where neither is narrower.",
            valueName: "choice"
        )
    )
    var lists: String?

    var listChoice: ListChoice? { lists.flatMap(ListChoice.init(rawValue:)) }

    func validate() throws {
        guard lists == nil || listChoice != nil else {
            throw ValidationError("--lists must be present or snapshot")
        }
        guard !reviveTokens || listChoice != .present else {
            throw ValidationError(
                "--revive-tokens takes all of the snapshot's lists, so it excludes --lists present"
            )
        }
    }

    /// The parameters of `PUT /v1/snapshot`.
    var query: [(String, String?)] {
        var query: [(String, String?)] = reviveTokens ? [("revive-tokens", nil)] : []
        if noLockDelay { query.append(("no-lock-delay", nil)) }
        if let lists { query.append(("lists", lists)) }
        return query
    }
}
