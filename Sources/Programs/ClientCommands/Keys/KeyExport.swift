package import ArgumentParser
import AsyncHTTPClient
import Bytes
import ConsulProtocol
import Foundation
import LogCommands
import RoostClient

package struct KeyExport: AsyncParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "export",
        abstract: "Print keys as JSON, as consul kv export does.",
        discussion: """
            Prints name, flags and value (base64) of the keys under the prefix, as they were at \
            one moment. Sessions, indexes and znodes are not exported; roost snapshot save keeps \
            everything.

            Exit code 1: the token may not read all keys under the prefix, or the name of one is \
            not UTF-8. The output is then no export that an import would take. Consul before 1.11 \
            does not say what it hides, so there the token must be able to write these keys, or \
            to read its own policies.

            EXAMPLES
              roost kv export >keys.json
              roost kv export app/ | gzip >app.json.gz
              roost kv export --address old1:8500 | roost kv import --address n1:8500 -
            """
    )

    @Argument(help: "Key prefix; default: all keys.") package var prefix: String = ""
    @OptionGroup var recursion: ImpliedRecursion
    @OptionGroup var options: ReadOptions

    package init() {}

    package func run() async throws {
        try await options.perform { try await write(from: $0, mustBeWhole: true) }
    }

    /// - Parameter mustBeWhole: whether a missing key is an error. `consul` only warns of it.
    package func write(from given: ConsulClient, mustBeWhole: Bool) async throws {
        var (client, writer) = (given, KeyExportWriter())
        _ = try KeyName(prefix).clean
        // An export may serve as a backup, so a wrong address or ACLs must not empty it silently.
        client.inquiry = client.inquiry ?? Inquiry()
        let response = try await open(client)
        if let reason = try await hidingReason(at: client, mayAsk: mustBeWhole) {
            if mustBeWhole { throw CommandFailure.conditionNotMet("\(what) failed: \(reason)") }
            Terminal.printError("warning: \(reason)")
        }
        if let response {
            let doubtful = try await copy(response, from: client, to: &writer)
            try await check(doubtful, at: mustBeWhole ? client : nil)
        } else if mustBeWhole {
            Terminal.printError("warning: no keys under '\(prefix)'")
        }
        print(writer.end)
    }

    /// Why the response may lack keys; nil if it has all.
    private func hidingReason(at client: ConsulClient, mayAsk: Bool) async throws -> String? {
        guard let evidence = client.inquiry?.evidence else { return nil }
        guard !evidence.isFiltered else { return KeyRights.filtered }
        let segment = KeyName(prefix).prefixOfBothForms
        if mayAsk {
            let rights = KeyRights(at: client)
            switch try await rights.ask("read-prefix", on: [segment]) {
            case .withoutACLs, .given([true]): return nil
            case .unknown: return try await rights.doubtAboutConsulsList(of: segment)
            case .given: break
            }
        }
        guard !client.hasToken else { return nil }
        // Servers do not tell the anonymous token what they leave out, so its rights decide.
        let question = ["Resource": "key", "Access": "read-prefix", "Segment": segment]
        guard mayAsk, let right = try? await client.quiet.explain(question) else {
            return evidence.deniesByDefault ? ConsulClient.tokenHint : nil
        }
        let isAnonymous = right.accessor == TokenDefinition.anonymous.text
        return isAnonymous && !right.isAllowed ? ConsulClient.tokenHint : nil
    }

    private var what: String { "exporting '\(prefix)'" }

    /// Starts reading the keys; returns nil if there are no keys. The response may have more than
    /// the wanted ones.
    private func open(_ client: ConsulClient) async throws -> HTTPClientResponse? {
        let read = APIRequest.readKeys(KeyName(prefix).prefixOfBothForms, isPrefix: true)
        do throws(CommandFailure) { return try await client.stream(read.named(what)) } catch {
            guard case .refused(404, "", _) = error else { throw error }
            try await client.confirmAddress()
            return nil
        }
    }

    /// - Returns: the names with U+FFFD, by which the server replaces invalid bytes in JSON.
    private func copy(
        _ response: HTTPClientResponse,
        from client: ConsulClient,
        to writer: inout KeyExportWriter
    ) async throws -> [ByteString] {
        let progress = TransferProgress("exported", of: response.byteCount)
        defer { progress.end() }
        var reader = KeyExportReader()
        var (byteCount, doubtful) = (0, [ByteString]())
        let name = KeyName(prefix)
        do {
            try await client.read(response) { piece in
                let entries = try reader.read(piece).filter {
                    name.isPrefixInEitherForm(of: $0.key.bytes)
                }
                doubtful += entries.map(\.key).filter {
                    $0.text.unicodeScalars.contains("\u{fffd}")
                }
                print(writer.text(of: entries))
                byteCount += piece.count
                if !Terminal.isOutput { progress.update(byteCount) }
                return true
            }
            _ = try reader.read([], isLast: true)
        } catch let error as KeyExportError {
            throw CommandFailure.unexpectedResponse("\(error)", what: what)
        }
        return doubtful
    }

    /// Throws unless each name is that of one key. Without a client to ask, only warns.
    private func check(_ doubtful: [ByteString], at client: ConsulClient?) async throws {
        var seen: Set<ByteString> = []
        for name in doubtful {
            guard let client else {
                Terminal.printError(
                    "warning: if '\(name)' is not UTF-8, the export changes its name"
                )
                continue
            }
            let get = KeyOperation(verb: "get", key: name.text)
            if seen.insert(name).inserted, try await client.transact([get], what: what) != nil {
                continue
            }
            throw CommandFailure.conditionNotMet(
                "\(what) failed: the name '\(name)' is not UTF-8, which JSON cannot hold; rename "
                    + "that key, or use roost snapshot save"
            )
        }
    }

    private func print(_ text: [UInt8]) {
        guard Terminal.isOutput else { return Terminal.write(Data(text)) }
        // JSON escapes line breaks and tabs inside strings, so the remaining ones are layout.
        let lines = text.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        let escaped = lines.map { line in
            let indent = line.prefix { $0 == UInt8(ascii: "\t") }
            let rest = String(decoding: line.dropFirst(indent.count), as: UTF8.self)
            return String(decoding: indent, as: UTF8.self) + PrintableText.escapingJSON(rest)
        }
        Terminal.write(Data(escaped.joined(separator: "\n").utf8))
    }
}
