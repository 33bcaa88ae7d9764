package import NIOCore

extension SocketAddress {
    /// The address without its port. On a dual-stack socket the system reports IPv4 clients as
    /// ::ffff:a.b.c.d; this returns a.b.c.d.
    package var clientHost: String? {
        guard let text = ipAddress else { return nil }
        let mark = "::ffff:"
        return text.hasPrefix(mark) && text.contains(".")
            ? String(text.dropFirst(mark.count)) : text
    }
}
