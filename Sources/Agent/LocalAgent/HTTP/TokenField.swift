import Bytes

/// The header line that shows a token to a server. Tokens come from queries and bodies too, so they
/// may hold any bytes.
enum TokenField {
    /// Bytes that would end the line, or that the server would refuse or trim, are written as
    /// percent escapes. The server does not undo them, and so knows no such token.
    /// - Parameter token: "" writes nothing.
    static func append(_ token: ByteString, to writer: inout ByteWriter) {
        if token.bytes.isEmpty { return }
        writer.append("X-Consul-Token: ")
        for (offset, byte) in token.bytes.enumerated() {
            let isAtEdge = offset == 0 || offset == token.bytes.count - 1
            if byte < 0x20 || byte == 0x7f || byte == 0x20 && isAtEdge {
                writer.append("%\(Hexadecimal.text([byte]))")
            } else {
                writer.bytes.append(byte)
            }
        }
        writer.append("\r\n")
    }
}
