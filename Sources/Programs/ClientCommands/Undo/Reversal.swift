import LogCommands
import Moments

/// Runs an undo or a rewind: shows the server's preview, asks the user, and makes the change.
struct Reversal {
    let client: ConsulClient
    var options: ReversalOptions
    let json: Bool
    /// The prefix of a rewind, if it must take no neighbours.
    var openPrefix: OpenPrefix?
    var listChoice: ListChoice?

    /// The user's answer to a preview.
    enum Answer {
        /// Nothing is to be written: this is a dry run, or nothing would change.
        case nothing
        case goOn
        /// The user wants to keep other clients' changes, so the rewind begins again with
        /// --missing.
        case onlyMissing
    }

    private static let missingAdvice =
        "to bring back only what is gone, and keep what was written since, add --missing"

    /// Undoes the entries by one change, or else, with consent, one by one.
    func undo(_ entries: [ClosedRange<UInt64>]) async throws {
        do {
            try await undoAtOnce(entries)
        } catch CommandFailure.refused(let status, let text, _)
            where !entries.isSingle && (status == 413 || text.hasPrefix("invalid ?entry="))
        {
            let reason = "the server cannot undo these changes at once"
            guard !options.dryRun else {
                throw CommandFailure.conditionNotMet("\(reason), so it has no preview of them")
            }
            Terminal.printError("warning: \(reason); a refusal may leave the older ones in place")
            if !options.yes { try Consent.require("Undo them one by one, newest first?") }
            var agreed = self
            agreed.options.yes = true
            for range in entries.sorted(by: { $0.lowerBound > $1.lowerBound }) {
                for index in range.reversed() { try await agreed.undoAlone(index) }
            }
        }
    }

    /// Undoes one of several entries, of which the newer ones are undone already.
    private func undoAlone(_ index: UInt64) async throws {
        do { try await undoAtOnce([index...index]) } catch {
            if "\(error)".contains("changed no key and no znode") { return }
            Terminal.printError(
                "the changes after \(index) are undone; it and the older ones are not"
            )
            throw error
        }
    }

    private func undoAtOnce(_ entries: [ClosedRange<UInt64>]) async throws {
        let route = configured(ReversalRoute(undoing: entries, client: client))
        let preview = try await route.explainedPreview()
        if try ask(preview, title: "Undo \(entries.name)") == .goOn {
            try await write(preview, route)
        }
        if preview.isAllSkipped {
            throw CommandFailure.conditionNotMet("nothing of \(entries.name) can be undone")
        }
    }

    func rewind(_ subject: Subject, to point: PointInTime) async throws {
        let moment =
            switch point {
            case .index(let index): "\(index)"
            case .time(let time): TimeText.text(milliseconds: time).replacing(".000Z", with: "Z")
            }
        let route = configured(ReversalRoute(rewinding: subject, to: moment, client: client))
        let preview = try await route.explainedPreview()
        var title = "Rewind \(subject) to index \(preview.to)"
        if case .time = point { title += " (\(moment))" }
        let isEmpty = preview.count + preview.skips == 0
        let earlier = "if the mistake is change \(preview.to) or older, rewind to before it"
        if isEmpty, !subject.name.isEmpty, await client.lacks(subject) {
            let other = subject.isZnode ? "for keys leave --znode out" : "for znodes use --znode"
            throw CommandFailure.conditionNotMet(
                "there is no \(subject), and there was none then; \(earlier); \(other)"
            )
        }
        try await refuseNeighbours(changedAfter: preview.to)
        await warn(of: point, subject, preview)
        switch try ask(preview, title: title) {
        case .nothing: try requireEffect(of: preview, on: subject)
        case .goOn: try await write(preview, route)
        case .onlyMissing: return try await onlyMissing.rewind(subject, to: .index(preview.to))
        }
        if isEmpty, !json, !options.missing { Terminal.printError(earlier) }
    }

    /// Throws if there is a difference, but all of it is left alone.
    func requireEffect(of preview: ReversalReport, on subject: Subject) throws(CommandFailure) {
        guard preview.isAllSkipped, !options.dryRun else { return }
        throw .conditionNotMet("nothing of \(subject) can be rewound")
    }

    var onlyMissing: Reversal {
        var narrower = self
        narrower.options.missing = true
        return narrower
    }

    var itemsMax: Int {
        json || options.dryRun ? CommandLimits.pageItemsMax : CommandLimits.previewItemsMax
    }

    func configured(_ route: ReversalRoute) -> ReversalRoute {
        var route = route
        route.itemsMax = itemsMax
        route.onlyMissing = options.missing
        route.listChoice = listChoice
        return route
    }

    /// Shows a preview and asks for consent.
    func ask(_ preview: ReversalReport, title: String) throws -> Answer {
        if !json {
            preview.print(title: title)
            if preview.skips > preview.skipped.count, !options.dryRun {
                Terminal.printError("--dry-run names more of what is left alone")
            }
            let isMixed = preview.creates > 0 && preview.creates < preview.count
            if isMixed, !options.missing, !options.yes, preview.writers == nil {
                Terminal.printError(Self.missingAdvice)
            }
        }
        preview.warnOfWriters()
        if options.dryRun || preview.count == 0 {
            var preview = preview
            if !options.dryRun { preview.index = 0 }
            if json { try Terminal.json(preview) }
            return .nothing
        }
        if options.yes { return .goOn }
        // JSON has no preview to agree to.
        guard !json else { throw Consent.refusal(of: "Go on?") }
        let canKeep = preview.writers != nil && preview.creates > 0
        if canKeep, Consent.agrees(to: "Keep their changes, and only bring back what is gone?") {
            return .onlyMissing
        }
        let summary = ["\(title): \(preview.summary)"] + preview.accessLines
        try Consent.require("Go on?", preview: Terminal.isOutput ? [] : summary)
        return .goOn
    }

    func write(_ preview: ReversalReport, _ route: ReversalRoute) async throws {
        let done = try await commit(preview, route)
        if json { return try Terminal.json(done) }
        Terminal.line(
            done.index == 0
                ? "Nothing was left to change."
                : "Done as change \(done.index). To take it back: roost undo \(done.index)"
                    + ClientOptions.givenArguments
        )
    }

    /// Carries out the reversal. With --yes nobody has read the preview, so after a conflict it is
    /// retried, overwriting the newer writes.
    private func commit(_ preview: ReversalReport, _ route: ReversalRoute) async throws
        -> ReversalReport
    {
        var route = route
        var attemptsLeft = options.yes ? CommandLimits.reversalAttemptsMax : 1
        while true {
            do throws(CommandFailure) {
                let done = try await route.carryOut(preview)
                if route.overwrites { done.warnOfWriters() }
                if json { return done }
                if route.overwrites {
                    done.print(title: "Others have written meanwhile; instead")
                } else {
                    done.printDifferences(from: preview)
                }
                return done
            } catch {
                attemptsLeft -= 1
                guard error.status == 409, attemptsLeft > 0 else { throw Self.explained(error) }
                route.overwrites = true
            }
        }
    }

    static func explained(_ failure: CommandFailure) -> CommandFailure {
        guard case .refused(let status, let text, let what) = failure else { return failure }
        if status == 404, text.hasPrefix("entry ") || text.hasPrefix("entries ") {
            return .conditionNotMet("\(text); roost history shows the indexes of changes")
        }
        if status == 404 {
            return .refused(status: 404, text: "the servers have no undo; upgrade them", what: what)
        }
        if status == 405 {
            return .refused(status: 405, text: "--from needs newer servers and agents", what: what)
        }
        guard let refusal = ReversalRefusal(failure) else { return ZnodeClient.advised(failure) }
        if refusal.names.count > 1 {
            for name in refusal.names { Terminal.printError("concerns \(name)") }
        }
        let advice = refusal.missingHelps == true ? "; \(missingAdvice)" : ""
        return .conditionNotMet(refusal.message + advice)
    }
}
