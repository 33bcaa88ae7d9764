package import Bytes
package import Raft

/// A peer's number, name and peer port.
package struct PeerAddress: Hashable, Sendable {
    package var node: NodeID
    package var name: String
    package var host: String
    package var port: Int

    package init(node: NodeID, name: String, host: String, port: Int) {
        self.node = node
        self.name = name
        self.host = host
        self.port = port
    }

    /// An address for a request to whichever node listens there.
    package init(anyNodeAt address: HostPort) {
        self.init(node: NodeID(0), name: address.text, host: address.host, port: address.port)
    }

    /// Fails if the text is not HOST:PORT.
    package init?(node: NodeID, name: String, text: String) {
        guard let address = HostPort(text) else { return nil }
        self.init(node: node, name: name, host: address.host, port: address.port)
    }

    package var text: String { HostPort(host: host, port: port).text }
}
