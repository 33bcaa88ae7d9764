import AsyncHTTPClient
import Backup
import Bytes
package import ClientCommands
import Foundation
import NIOCore
import NIOHTTP1
import Platform
import RoostClient
import Synchronization

/// `roost snapshot restore` into a running cluster. The server verifies the file.
package struct RunningRestore: Encodable {
    var file: String
    var verdict = "restored"
    /// The index of the restore; no later response has a lower one.
    var index: UInt64
    /// Kinds of Consul's records that Roost does not take, with their counts.
    var leftOut: [String]
    /// Whether the snapshot was another cluster's, so that no lock is granted for a minute.
    var delaysLocks: Bool
    /// A line for each object that is not as the snapshot has it.
    package var differences: [String] = []
    /// What was restored, if it came from a directory of backups.
    var state: RebuiltState?

    static let affectedPrograms = "the programs that keep this data in memory"

    package init(
        sending path: String,
        query: [(String, String?)] = [],
        by client: ConsulClient
    ) async throws(CommandFailure) {
        let pieces = try SnapshotFile.naming(path) { try FilePieces(path) }
        let request = APIRequest(.put, "/v1/snapshot", query, what: "restoring a snapshot")
        let response: HTTPClientResponse
        do throws(CommandFailure) {
            defer { pieces.endProgress() }
            response = try await client.stream(request, upload: .stream(pieces, length: .unknown))
        } catch {
            if case .unreachable = error, pieces.isAtEnd,
                !query.contains(where: { $0.0 == "dry-run" })
            {
                Terminal.printError(
                    "The whole snapshot was sent, so the restore may have taken effect. Repeat it "
                        + "when the cluster serves."
                )
            }
            throw pieces.failure.map { .file(path: path, reason: $0) } ?? error
        }
        differences = await Self.lines(of: response, from: client)
        file = path
        index = response.headers.first(name: "X-Consul-Index").flatMap { UInt64($0) } ?? 0
        leftOut = response.headers[canonicalForm: "X-Roost-Left-Out"].map(String.init)
        self.delaysLocks = response.headers.contains(name: "X-Roost-Lock-Delay")
    }

    private static func lines(of response: HTTPClientResponse, from client: ConsulClient) async
        -> [String]
    {
        var body: [UInt8] = []
        do {
            try await client.read(response) {
                body += $0
                return true
            }
        } catch { body += "\nand perhaps more: \(error)".utf8 }
        return body.split(separator: UInt8(ascii: "\n")).map { ByteString(Array($0)).text }
    }

    func show(asJSON: Bool) throws {
        if asJSON { return try Terminal.json(self) }
        if let state { Terminal.table(["WHAT", "VALUE"], state.rows) }
        if !leftOut.isEmpty { Terminal.line("left out: \(leftOut.joined(separator: ", "))") }
        differences.forEach(Terminal.line)
        Terminal.line("\(file): restored at index \(index)")
        guard delaysLocks else { return }
        Terminal.printError(
            "The snapshot is another cluster's: its sessions have ended, and new locks wait for a "
                + "minute. If its holders have stopped, repeat this with --no-lock-delay."
        )
    }
}

/// The pieces of a file or pipe, read once and only as fast as the server takes them.
private final class FilePieces: AsyncSequence, AsyncIteratorProtocol, Sendable {
    private struct Reading {
        let progress: TransferProgress
        var byteCount = 0
        var isAtEnd = false
        var failure: String?
    }

    private let file: File
    private let reading: Mutex<Reading>

    init(_ path: String) throws {
        let isInput = path == "-"
        // A pipe has no size.
        let size = isInput ? 0 : try BackupFile(path).byteCount
        file = isInput ? try StandardInput.open() : try File(path, .readOnly)
        reading = Mutex(Reading(progress: TransferProgress("sent", of: size > 0 ? size : nil)))
    }

    /// Why the file could not be read.
    var failure: String? { reading.withLock { $0.failure } }

    var isAtEnd: Bool { reading.withLock { $0.isAtEnd } }

    func endProgress() { reading.withLock { $0.progress.end() } }

    func makeAsyncIterator() -> FilePieces { self }

    func next() throws -> ByteBuffer? {
        do throws(DiskError) {
            var buffer = [UInt8](repeating: 0, count: CommandLimits.filePieceBytes)
            let count = try file.readSome(into: &buffer)
            let data = buffer.prefix(count)
            reading.withLock { reading in
                reading.byteCount += data.count
                reading.isAtEnd = data.isEmpty
                reading.progress.update(reading.byteCount)
            }
            return data.isEmpty ? nil : ByteBuffer(bytes: data)
        } catch {
            reading.withLock { $0.failure = error.reason }
            throw error
        }
    }
}
