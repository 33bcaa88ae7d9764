import AgentState
import ArgumentParser
import Bytes
import ClientCommands
import ConsulProtocol
import Foundation
import Platform
import RoostClient
import TextFormats

/// Commands that start a server or agent, or speak to one process.
enum ConsulProcesses {
    static let commands: [ConsulCommand] = [
        ConsulCommand(
            "agent",
            "Run a server or an agent; its flags: roost agent --help",
            reach: .unparsed,
            example: "-config-dir=/etc/consul.d"
        ) { try await $0.runOwn(["agent"] + $0.arguments) },
        ConsulCommand(
            "validate FILE_OR_DIRECTORY...",
            "Check configuration files",
            reach: .local,
            flags: """
                -config-format=FORMAT hcl or json, whatever the files' names say.
                -quiet Print errors only.
                """,
            example: "/etc/consul.d",
            run: validate
        ),
        ConsulCommand(
            "version",
            "Print the version of Consul whose API is served",
            reach: .local,
            flags: "-format=FORMAT pretty or json.",
            run: version
        ),
        ConsulCommand("keygen", "Print a new key for encrypt", reach: .local) { _ in
            let key = Data((0..<32).map { _ in UInt8.random(in: .min ... .max) })
            ConsulOutput.line(key.base64EncodedString())
        },
        ConsulCommand("info", "Print the figures of a server or agent", reach: .agent, run: info),
        ConsulCommand("reload", "Have the configuration read again", reach: .agent) {
            try await $0.send(.put, "/v1/agent/reload", or: "Error reloading")
            ConsulOutput.line("Configuration reload triggered")
        },
        ConsulCommand("leave", "Leave the cluster, and stop", reach: .agent, run: leave),
        ConsulCommand(
            "monitor",
            "Print the log as it is written",
            reach: .agent,
            flags: """
                -log-level=LEVEL trace, debug, info, warn or error; default: info.
                -log-json Print JSON lines.
                """,
            example: "-log-level=debug",
            run: monitor
        ),
    ]

    private static func validate(_ call: ConsulCall) async throws {
        guard !call.arguments.isEmpty else {
            throw ConsulFailure("Must specify at least one config file or directory")
        }
        let format = call.flags["config-format"].map { ["--config-format=\($0)"] } ?? []
        let quiet = call.flags.isOn("quiet") ? ["--quiet"] : []
        try await call.runOwn(["validate"] + format + quiet + ["--"] + call.arguments)
    }

    /// Prints the version exactly as Consul does, because installers parse the first line.
    private static func version(_ call: ConsulCall) async throws {
        guard try call.wantsJSON else {
            return ConsulOutput.lines([
                "Consul v\(ConsulVersion.reported)", "Build Date \(ConsulVersion.buildDate)",
                "Protocol 2 spoken by default, understands 2 to 3 (agent will automatically use "
                    + "protocol >2 when speaking to compatible agents)", "",
            ])
        }
        let protocols = JSONValue.fields([
            "Default": .number("2"), "Min": .number("2"), "Max": .number("3"),
        ])
        let version = JSONValue.fields([
            "Version": JSONValue(ConsulVersion.reported), "Revision": JSONValue(""),
            "Prerelease": JSONValue(""), "BuildDate": JSONValue(ConsulVersion.buildDate),
            "RPC": protocols,
            "RoostVersion": JSONValue(call.program.configuration.version),
        ])
        ConsulOutput.line(ConsulOutput.indented(version, by: 3))
    }

    private static func info(_ call: ConsulCall) async throws {
        let tables = try await call.identity(or: "Error querying agent")["Stats"]?.members ?? []
        for table in tables.sorted(by: { $0.name < $1.name }) {
            let rows = table.value.entries(joinedBy: " = ").map { "\t\($0)" }
            ConsulOutput.lines(["\(table.name):"] + rows)
        }
    }

    private static func leave(_ call: ConsulCall) async throws {
        guard call.arguments.isEmpty else {
            throw call.misuse(
                "Error found unexpected args: [\(call.arguments.joined(separator: " "))]"
            )
        }
        try await call.send(.put, "/v1/agent/leave", or: "Error leaving")
        ConsulOutput.line("Graceful leave complete")
    }

    private static func monitor(_ call: ConsulCall) async throws {
        try SignalListener.listen([SIGINT, SIGTERM]) { _ in exit(0) }
        var query: ConsulCall.Query = [("loglevel", call.flags["log-level"] ?? "INFO")]
        if call.flags.isOn("log-json") { query.append(("logjson", "true")) }
        let log = try await call.perform(or: "Error starting monitor") {
            try await $0.stream(
                APIRequest(.get, "/v1/agent/monitor", query, what: "monitor"),
                mayPause: true
            )
        }
        var begun = Data()
        // An error is reported like the stream's normal end, by the message below.
        try? await call.client.read(log) { piece in
            begun += piece
            guard let end = begun.lastIndex(of: UInt8(ascii: "\n")) else { return true }
            ConsulOutput.line(begun[..<end])
            begun = Data(begun[(end + 1)...])
            return true
        }
        throw ConsulFailure(
            "Remote side ended the monitor! It has stopped, or the link has failed."
        )
    }
}
