import Bytes
import Foundation
import Platform

/// The rule for consent. A command that replaces or deletes everything, or more than an undo can
/// bring back, needs --yes or a typed answer. It asks only if its standard input is a terminal at
/// which no input is waiting, because waiting input was meant for something else.
package enum Consent {
    /// Throws unless a person agrees. The caller has checked for --yes.
    /// - Parameter preview: lines to show before the question or the refusal.
    package static func require(_ question: String, preview: [String] = []) throws(CommandFailure) {
        guard StandardInput.isIdleTerminal else {
            preview.forEach(Terminal.printError)
            throw refusal(of: question)
        }
        guard agrees(to: question, preview: preview) else {
            throw .conditionNotMet("nothing was changed")
        }
    }

    static func refusal(of question: String) -> CommandFailure {
        .conditionNotMet(
            "cannot ask \"\(question)\" here, so nothing was changed; add --yes to agree"
        )
    }

    static func agrees(to question: String, preview: [String] = []) -> Bool {
        guard StandardInput.isIdleTerminal else { return false }
        let lines = (preview + ["\(question) [y/N] "]).map(PrintableText.escaping)
        // A user who cannot see the question has not agreed.
        let reply = try? StandardInput.reply(to: lines.joined(separator: "\n"))
        return ["y", "yes"].contains(reply?.trimmingCharacters(in: .whitespaces).lowercased())
    }
}
