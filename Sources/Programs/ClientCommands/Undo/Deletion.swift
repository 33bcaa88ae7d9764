import ArgumentParser
import Bytes
import RoostClient

struct DeletionOptions: ParsableArguments {
    static let discussion = """
        With --recursive, it prints the count and the command that undoes the deletion to standard \
        error. If an undo could not bring all of it back, it needs --yes, or your answer at a \
        terminal.
        """

    @Flag(help: "With --recursive: only list what would be deleted.") var dryRun = false
    @Flag(name: [.short, .long], help: "Do not ask.") var yes = false

    func validate(isRecursive: Bool) throws {
        if dryRun, !isRecursive { throw ValidationError("--dry-run requires --recursive") }
    }
}

/// Tells the user what a deletion will remove, and afterwards how to bring that back.
struct Deletion {
    private let subject: Subject
    private let options: DeletionOptions
    private let client: ConsulClient

    /// The response of /v1/roost/deletion.
    private struct Forecast: Decodable {
        /// The state's index before the deletion.
        var index: UInt64 = 0
        var count: Int
        /// False if there are too many to count.
        var isComplete = true
        var skips = 0
        var isUndoable: Bool
        var reason: String?

        enum CodingKeys: String, CodingKey {
            case index = "Index"
            case count = "Count"
            case isComplete = "IsComplete"
            case skips = "Skips"
            case isUndoable = "Undoable"
            case reason = "Reason"
        }
    }

    init(of subject: Subject, options: DeletionOptions, client: ConsulClient) {
        (self.subject, self.options, self.client) = (subject, options, client)
    }

    /// Runs `delete`, unless this is a dry run or consent is missing.
    func perform(json: Bool, _ delete: () async throws -> Void) async throws {
        // The forecast needs the token's right to write znodes, which a dry run must check.
        let needsForecast = options.dryRun ? subject.isZnode : !subject.isSingle && !options.yes
        var forecast = needsForecast ? try await forecast() : try? await forecast()
        let isBeyondUndo = warn(of: forecast)
        guard !subject.isSingle else { return try await delete() }
        if options.dryRun { return try await preview(forecast, json: json) }
        var count = await count(by: forecast)
        let isEverything = subject == .prefix("")
        if !options.yes, isEverything || isBeyondUndo || forecast == nil && count != 0 {
            let what = (isEverything ? "ALL keys" : "\(subject)") + (count.map { " (\($0))" } ?? "")
            let end = forecast?.isUndoable == true || count == 0 ? "?" : " for good?"
            try Consent.require("Delete \(what)\(end)")
            // Other clients may have written while the user was thinking.
            forecast = try? await self.forecast()
            count = await self.count(by: forecast)
        }
        try await delete()
        await report(expecting: count, forecast)
    }

    private func count(by forecast: Forecast?) async -> Int? {
        if let forecast { return forecast.index == 0 ? nil : forecast.count }
        return subject.isZnode || subject.isSingle ? nil : try? await names().count
    }

    /// Prints what was deleted, by the history if that shows it, and else by the forecast.
    private func report(expecting count: Int?, _ forecast: Forecast?) async {
        let expected = count.map { amount($0, isComplete: forecast?.isComplete ?? true) }
        let summary = "deleted \(expected ?? "\(subject)")"
        guard let forecast, forecast.isUndoable else { return Terminal.printError(summary) }
        let loss = Loss(subject: subject, start: forecast.index, client: client)
        let entries = await loss.entries(onlyDeletions: true)
        if entries?.count == 1, let count = entries?.values.first {
            loss.report("deleted \(amount(count, isComplete: true))", entries: entries)
        } else if count == 0, entries?.isEmpty != false {
            Terminal.printError(summary)
        } else {
            loss.report(summary, entries: entries)
        }
    }

    private func amount(_ count: Int, isComplete: Bool) -> String {
        let noun = (subject.isZnode ? "znode" : "key") + (count == 1 ? "" : "s")
        return "\(isComplete ? "" : "at least ")\(count) \(noun)"
    }

    /// Prints what `roost undo` will not bring back.
    /// - Returns: whether there is any.
    private func warn(of forecast: Forecast?) -> Bool {
        guard let forecast, forecast.count > 0 else { return false }
        if !forecast.isUndoable {
            let warning = "warning: deleting \(subject) cannot be undone"
            Terminal.printError("\(warning): \(forecast.reason ?? "the server gives no reason")")
        } else if forecast.skips > 0 {
            let kind = subject.isZnode ? "ephemeral" : "part of a lock"
            let share = "\(forecast.skips) of \(forecast.count)"
            Terminal.printError("warning: an undo will leave out what is \(kind): \(share)")
        }
        return !forecast.isUndoable || forecast.skips > 0
    }

    private func preview(_ forecast: Forecast?, json: Bool) async throws {
        if !subject.isZnode { try await requireRight() }
        let names = try await names()
        for name in names {
            let member = subject.isZnode ? "Path" : "Key"
            if json { try Terminal.json([member: name]) } else { Terminal.line(name) }
        }
        let count = max(names.count, forecast?.count ?? 0)
        Terminal.printError("would delete \(amount(count, isComplete: true)); nothing was changed")
    }

    /// Throws if the token may not delete all these keys. Consul cannot say, and passes.
    private func requireRight() async throws {
        let question = ["Resource": "key", "Access": "write-prefix", "Segment": subject.name]
        guard (try? await client.quiet.explain(question))?.isAllowed == false else { return }
        let text = "the token may not delete all of it; see roost acl explain key:write-prefix"
        let name = SoughtName.quoted(subject.name)
        throw CommandFailure.refused(status: 403, text: "\(text) \(name)", what: "the dry run")
    }

    /// The names in the subject that the client may read.
    private func names() async throws -> [String] {
        guard subject.isZnode else {
            let name = KeyName("/" + subject.name)
            guard name.isOdd else { return try await client.quiet.keys(subject.name) }
            return try await client.quiet.oddKeys(name, isPrefix: true)
        }
        return try await ZnodeClient(client: client).deletablePaths(from: subject.name)
    }

    /// Asks whether the deletion can be undone. Returns nil for Consul and older servers, which
    /// cannot say.
    private func forecast() async throws -> Forecast? {
        let what = "checking the deletion of \(subject)"
        do throws(CommandFailure) {
            let query = subject.query + [("limit", "1")]
            return try await client.quiet.decoded(.get, "/v1/roost/deletion", query, what: what)
                as Forecast
        } catch {
            // A znode can be deleted without the right to read it, but an undo needs that right.
            if case .refused(403, let text, _) = error, text.hasPrefix("NoAuth:") {
                let reason = "your credentials may not read all of it"
                return Forecast(count: 1, isUndoable: false, reason: reason)
            }
            guard error.status == 404 else { throw ZnodeClient.advised(error) }
            return nil
        }
    }
}

/// The deletion of a prefix by a command that must never ask, and is silent in the usual case.
package enum UnaskedDeletion {
    /// Runs `delete`. If the prefix takes all keys or a folder's neighbours, it says so, and prints
    /// the undo command.
    package static func perform<Result>(
        prefix: String,
        at client: ConsulClient,
        _ delete: () async throws -> Result
    ) async rethrows -> Result {
        let subject = Subject.prefix(prefix)
        var warning = prefix.isEmpty ? "an empty prefix takes all keys" : nil
        if let open = OpenPrefix(subject),
            let names = try? await client.quiet.keys(prefix, separator: "/"),
            names.contains(prefix + "/"), let other = names.first(where: open.isNeighbour)
        {
            warning =
                "this also takes keys such as '\(other)'; for the folder alone, write '\(prefix)/'"
        }
        guard let warning else { return try await delete() }
        let deletion = Deletion(of: subject, options: DeletionOptions(), client: client)
        return try await deletion.performUnasked(warning: warning, delete)
    }
}

extension Deletion {
    fileprivate func performUnasked<Result>(
        warning: String,
        _ delete: () async throws -> Result
    ) async rethrows -> Result {
        let forecast = try? await forecast()
        let count = await count(by: forecast)
        let result = try await delete()
        guard count != 0 else { return result }
        Terminal.printError("warning: \(warning)")
        _ = warn(of: forecast)
        await report(expecting: count, forecast)
        return result
    }
}
