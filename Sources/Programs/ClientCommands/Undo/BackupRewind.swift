package import Bytes
import Foundation

/// The selected keys or znodes of a backup, which the server gets as excerpts.
package struct RewindSource {
    /// Cuts an excerpt that begins at the key `start`. `end` is the start of the next excerpt, or
    /// empty after the last.
    package typealias Cut = (_ start: ByteString, _ bytesMax: Int) throws -> (
        bytes: [UInt8], end: ByteString
    )

    let description: String
    let cut: Cut

    package init(_ description: String, cut: @escaping Cut) {
        (self.description, self.cut) = (description, cut)
    }
}

/// A rewind to a backup. It is one change, unless a folder of keys is too large for that. Then each
/// range of keys is a change, and all ranges are previewed before the first is written.
struct BackupRewind {
    let reversal: Reversal
    let subject: Subject

    /// A part of the rewind that fits into one request. Its excerpt is cut again when it is
    /// written, so that only one is in memory at a time.
    private struct Part {
        let start: ByteString
        let bytesMax: Int
        let preview: ReversalReport
    }

    /// The smallest part to try. If the server refuses even that, the range holds too many live
    /// keys, and a smaller excerpt would not help.
    private static let partBytesMin = 256 << 10

    /// - Parameter empty: an excerpt without items. It is sent before the slow read of the backup,
    ///   to check the user's rights and to learn the server's size limit.
    func run(empty: [UInt8], open: () throws -> RewindSource) async throws {
        var probe = route(empty)
        probe.onlyMissing = true
        let limit = try await probe.explainedPreview().excerptBytesMax
        try await run(to: try open(), bytesMax: limit ?? Self.partBytesMin)
    }

    private func run(to source: RewindSource, bytesMax: Int) async throws {
        let all = try await previews(of: source, bytesMax: bytesMax)
        let parts = all.filter { $0.preview.count > 0 }
        let preview = sum(of: all.map(\.preview))
        var title = "Rewind \(subject) to \(source.description)"
        if parts.count > 1 { title += ", in \(parts.count) changes" }
        switch try reversal.ask(preview, title: title) {
        case .nothing: try reversal.requireEffect(of: preview, on: subject)
        case .goOn: return try await write(parts, of: source)
        case .onlyMissing:
            let narrower = BackupRewind(reversal: reversal.onlyMissing, subject: subject)
            return try await narrower.run(to: source, bytesMax: bytesMax)
        }
        if preview.count == 0, !reversal.json {
            Terminal.printError("if the backup has the mistake too, choose an earlier moment")
        }
    }

    private func route(_ excerpt: [UInt8]) -> ReversalRoute {
        reversal.configured(
            ReversalRoute(rewinding: subject, toExcerpt: Data(excerpt), client: reversal.client)
        )
    }

    /// Splits the source into one or more parts that the server accepts, and previews each.
    private func previews(of source: RewindSource, bytesMax: Int) async throws -> [Part] {
        var (parts, start, bytesMax) = ([Part](), "" as ByteString, bytesMax)
        while true {
            let (bytes, end) = try source.cut(start, bytesMax)
            do {
                let preview = try await route(bytes).explainedPreview()
                parts.append(Part(start: start, bytesMax: bytesMax, preview: preview))
                if end.bytes.isEmpty { return parts }
                start = end
            } catch let failure as CommandFailure where failure.status == 413 && !subject.isZnode {
                bytesMax = min(bytesMax, bytes.count) / 2
                if bytesMax < Self.partBytesMin { throw failure }
            }
        }
    }

    private func sum(of reports: [ReversalReport]) -> ReversalReport {
        var sum = reports[0]
        sum.excerptBytesMax = nil
        for report in reports.dropFirst() {
            sum.creates += report.creates
            sum.updates += report.updates
            sum.deletes += report.deletes
            sum.skips += report.skips
            if let writers = report.writers { sum.writers = (sum.writers ?? []) + writers }
            sum.items = Array((sum.items + report.items).prefix(reversal.itemsMax))
            sum.skipped = Array((sum.skipped + report.skipped).prefix(reversal.itemsMax))
        }
        return sum
    }

    private func write(_ parts: [Part], of source: RewindSource) async throws {
        for (place, part) in parts.enumerated() {
            do {
                let excerpt = try source.cut(part.start, part.bytesMax)
                try await reversal.write(part.preview, route(excerpt.bytes))
            } catch  where place > 0 {
                Terminal.printError(
                    "\(place) of \(parts.count) changes are written; repeat the command for the "
                        + "rest. The next change failed:"
                )
                throw error
            }
        }
    }
}
