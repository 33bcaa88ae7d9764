/// A network address as HOST:PORT, in settings and member records. The host is a name, an IPv4
/// address, or an IPv6 address in brackets.
package struct HostPort: Hashable, Sendable {
    /// The host, without IPv6 brackets.
    package var host: String
    package var port: Int

    /// Parses HOST:PORT; fails if the host is empty, or the port is missing or outside `ports`.
    package init?(_ text: some StringProtocol, ports: ClosedRange<Int> = 1...65_535) {
        guard let colon = text.lastIndex(of: ":"),
            let port = Int(text[text.index(after: colon)...]), ports.contains(port)
        else { return nil }
        var host = text[..<colon]
        if host.hasPrefix("["), host.hasSuffix("]") { host = host.dropFirst().dropLast() }
        guard !host.isEmpty else { return nil }
        self.host = String(host)
        self.port = port
    }

    package init(host: String, port: Int) {
        self.host = host
        self.port = port
    }

    package var text: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}
