import RoostClient

// The rule for names. An empty variable leaves a name that stands for something else:
// `shop/$STAGE/mode` for `shop/mode`, and `/topics/$TOPIC` for `/topics`. A command that changes
// data refuses such a name, even with --yes, and shows how to write each meaning.

extension CommandFailure {
    static func ambiguous(_ written: String, meaning meant: String) -> CommandFailure {
        let (written, meant) = (SoughtName.quoted(written), SoughtName.quoted(meant))
        return .usage(
            "\(written) has a part that is empty, . or .., so nothing was changed; if you mean "
                + "\(meant), write that, and otherwise check it for an empty variable"
        )
    }
}

extension KeyName {
    /// The name, if a URL leads to exactly that key. A leading slash is harmless.
    var exact: String {
        get throws(CommandFailure) {
            guard isOdd else { return written }
            let meant = try clean
            guard meant == written else { throw .ambiguous(written, meaning: meant) }
            throw .usage(
                "'\(written)' has an unprintable character, such as the carriage return of a "
                    + "script that was saved on Windows; remove it"
            )
        }
    }

    /// A prefix as it is written, unless it is the slash that `$FOLDER/` leaves.
    static func prefix(_ text: String) throws(CommandFailure) -> String {
        guard text != "/" else { throw .ambiguous(text, meaning: "") }
        return KeyName(text).written
    }
}

extension ZnodePath {
    /// The path, if it is written as it is stored.
    var exact: String {
        get throws(CommandFailure) {
            let meant = "/" + written.split(separator: "/").joined(separator: "/")
            guard meant == written else { throw .ambiguous(written, meaning: meant) }
            return text
        }
    }
}

/// A prefix without a final slash. Besides the key and the folder of that name, it takes their
/// neighbours: `shop` takes `shopfloor/`.
package struct OpenPrefix {
    package let name: String

    init?(_ subject: Subject) {
        guard case .prefix(let name) = subject, !name.isEmpty, !name.hasSuffix("/") else {
            return nil
        }
        self.name = name
    }

    /// - Parameter key: a name that begins with the prefix.
    package func isNeighbour(_ key: String) -> Bool {
        key.utf8.dropFirst(name.utf8.count).first.map { $0 != UInt8(ascii: "/") } ?? false
    }

    /// - Parameter takesOneKey: whether the command, without --recursive, acts on a single key.
    package func refuseNeighbours(among keys: [String], takesOneKey: Bool = false)
        throws(CommandFailure)
    {
        guard let other = keys.first(where: isNeighbour) else { return }
        let (word, folder) = (SoughtName.quoted(name), SoughtName.quoted(name + "/"))
        let single = takesOneKey ? "for the key alone write \(word) without --recursive, " : ""
        throw .usage(
            "\(word) also takes keys such as '\(other)', so nothing was changed; \(single)for the "
                + "folder alone write \(folder) --recursive, and for all keys that begin like "
                + "this, --prefix \(word)"
        )
    }
}

extension ConsulClient {
    /// The client for questions beside a change, whose empty results need no explanation.
    var quiet: ConsulClient {
        var quiet = self
        quiet.inquiry = nil
        return quiet
    }
}
