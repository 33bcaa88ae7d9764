import ArgumentParser
import ClientCommands
import Foundation
import Platform

struct DebugCommand: ClientCommand {
    static let configuration = CommandConfiguration(
        commandName: "debug",
        abstract: "Write one file for a bug report, from all servers.",
        discussion: """
            The file is a .tar.gz with the cluster's status, and each server's version, settings, \
            links, metrics, threads and recent log lines. It has no secrets and no values, but it \
            names servers, addresses and paths. It needs no leader. If the servers cannot reach \
            each other, give --address all of them, separated by commas.

            The token needs operator = "read", and agent = "read" for each server. A part that \
            could not be read is named on standard error and in missing.txt, and the exit code \
            is still 0.

            EXAMPLES
              roost debug
              roost debug outage.tar.gz --address 10.0.0.1:8500,10.0.0.2:8500
              kubectl exec roost-0 -- roost debug - >outage.tar.gz
            """
    )

    @Argument(help: "File to write, or - for standard output. [default: roost-debug-TIME.tar.gz]")
    var file: String?

    @OptionGroup var options: ReadOptions

    private struct Summary: Encodable {
        var file: String
        var servers: [String]
        var missing: [String]
    }

    func run(with client: ConsulClient) async throws {
        // tar would take a colon in the file's name for a remote host.
        let name = "roost-debug-" + Date().formatted(.iso8601).replacing(":", with: "-")
        let output = OutputFile(file == "-" ? "/dev/stdout" : file ?? "\(name).tar.gz")
        try output.requireNoDirectory()
        let report = try await BugReport.collect(from: client, as: name)
        try write(report.folder, to: output)
        for reason in report.missing { Terminal.printError(reason) }
        guard !output.isStandardOutput else { return }
        if options.json {
            return try Terminal.json(
                Summary(file: output.path, servers: report.servers, missing: report.missing)
            )
        }
        let servers = report.servers.isEmpty ? "no server" : report.servers.joined(separator: ", ")
        Terminal.line("wrote \(output.path), with the files of \(servers)")
    }

    private func write(_ folder: PackedFolder, to output: OutputFile) throws(CommandFailure) {
        let draft = output.draft()
        do {
            try FileSystem.create(draft, with: folder.compressed(), mode: 0o600)
            try output.finish(from: draft)
        } catch {
            // The first error is the one to report, and the draft may not exist.
            _ = try? FileSystem.remove(draft)
            let reason = (error as? DiskError).map { SystemError(code: $0.code).text }
            throw .file(path: output.path, reason: reason ?? CommandFailure.reason(of: error))
        }
    }
}
