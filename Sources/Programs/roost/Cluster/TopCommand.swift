import ArgumentParser
import Bytes
import Foundation

struct TopCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "top",
        abstract: "Show live status of a server and its cluster.",
        discussion: """
            Repeats roost status every --interval seconds, with the rates since the last update. \
            Press q, Escape or Ctrl-C to quit. With --once, or without a terminal, prints once.

            EXAMPLES
              roost top
              roost top --interval 0.5 --address http://10.0.0.2:8500
              roost top --once
            """
    )

    @Option(parsing: .unconditional, help: "Seconds between updates, 0.2 to 3600.")
    var interval = 2.0
    @Flag(help: "Print once and exit.") var once = false
    @OptionGroup var options: ReadOptions

    /// Escape, Ctrl-C and Ctrl-D as keys.
    private static let endingKeys: Set<UInt8> = [
        UInt8(ascii: "q"), UInt8(ascii: "Q"), 0x1b, 0x03, 0x04,
    ]

    func validate() throws {
        guard (0.2...3_600).contains(interval) else {
            throw ValidationError("--interval must be 0.2 to 3600")
        }
    }

    func run() async throws {
        try await options.perform { client in
            let screen = once || options.json ? nil : try LiveScreen()
            guard let screen else { return try await printFrame(client) }
            let signal = await follow(client, on: screen)
            screen.leave()
            if let signal { throw ExitCode(128 + signal) }
        }
    }

    private func printFrame(_ client: ConsulClient) async throws {
        let earlier = try await client.scrape()
        if earlier != nil { try await Task.sleep(for: .seconds(1)) }
        let report = try await NodeReport.read(client, since: earlier).report
        if options.json { return try Terminal.json(report) }
        for line in NodeScreen(report, paint: .output).lines { Terminal.paintedLine(line) }
    }

    /// Draws until a key or signal ends it; returns the signal.
    private func follow(_ client: ConsulClient, on screen: LiveScreen) async -> Int32? {
        var lines = ["connecting to \(PrintableText.escaping(client.address))"]
        screen.draw(lines)
        let gathering = Task { [events = screen.continuation] in await gather(client, events) }
        defer { gathering.cancel() }
        for await event in screen.events {
            switch event {
            case .key(let key) where Self.endingKeys.contains(key): return nil
            case .key: continue
            case .signal(let signal): return signal
            case .hungUp: return nil
            case .update(let update): lines = update
            case .resized: break
            }
            screen.draw(lines)
        }
        return nil
    }

    /// HH:MM:SS
    private static var time: String {
        let parts = Calendar.current.dateComponents([.hour, .minute, .second], from: Date())
        return String(
            format: "%02d:%02d:%02d",
            parts.hour ?? 0,
            parts.minute ?? 0,
            parts.second ?? 0
        )
    }

    /// Reads the server's status at an interval. Runs beside the key events, which never wait for a
    /// response.
    private func gather(
        _ client: ConsulClient,
        _ events: AsyncStream<LiveScreen.Event>.Continuation
    ) async {
        var earlier: Scrape?
        while !Task.isCancelled {
            var head = [Paint.output(.bold, "roost top") + "  \(Self.time), q to quit", ""]
            do throws(CommandFailure) {
                let current = try await NodeReport.read(client, since: earlier)
                earlier = current.scrape
                head += NodeScreen(current.report, paint: .output).lines
            } catch {
                earlier = nil
                head.append(Paint.output(.red, "\(error)"))
            }
            events.yield(.update(head))
            do { try await Task.sleep(for: .seconds(interval)) } catch { return }
        }
    }
}
