import Bytes
import HTTP
import NIOCore
import NIOHPACK

/// Translates heads between HTTP/2 and the text of HTTP/1, which the API's parser and encoder use.
enum HTTP2Heads {
    /// What belongs to a connection of HTTP/1, and makes a message of HTTP/2 malformed.
    private static let connectionFields: Set = [
        "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade",
    ]

    /// The head of a request, or why it is none; and its size.
    static func request(_ headers: HPACKHeaders, bytesMax: Int) -> (part: RequestPart, bytes: Int) {
        var (method, path, host) = ("", "", "")
        var bytes = 0
        for (name, value, _) in headers {
            bytes += name.utf8.count + value.utf8.count + 4
            guard bytes <= bytesMax else { return (.malformed(.head(RequestDecoder.tooLong)), 0) }
            // It would begin another line.
            guard !value.utf8.contains(UInt8(ascii: "\n")) else {
                return (.malformed(.head(.badRequest("invalid header value"))), 0)
            }
            if name == ":method" { method = value } else if name == ":path" { path = value }
            if name == ":authority" { host = value }
        }
        var text = ByteWriter(reserving: bytes + 32)
        text.append(method)
        text.append(" ")
        text.append(path)
        text.append(" HTTP/1.1\r\nhost:")
        text.append(host)
        text.append("\r\n")
        for (name, value, _) in headers where name.utf8.first != UInt8(ascii: ":") {
            guard name != "host" else { continue }
            text.append(name)
            text.append(":")
            text.append(value)
            text.append("\r\n")
        }
        text.append("\r\n")
        let lines = text.bytes
        do throws(RequestHeadError) { return (.head(try RequestHead(lines.rawSpan)), bytes) } catch
        { return (.malformed(.head(error)), 0) }
    }

    /// Reads the head of a response that this server has encoded, and leaves its body.
    static func response(from bytes: inout ByteBuffer) -> HPACKHeaders {
        var headers = HPACKHeaders()
        headers.reserveCapacity(12)
        // "HTTP/1.1 200 OK"
        let status = line(from: &bytes).dropFirst(9).prefix(3)
        headers.add(name: ":status", value: String(decoding: status, as: UTF8.self))
        while case var line = line(from: &bytes), let colon = line.firstIndex(of: UInt8(ascii: ":"))
        {
            for place in 0..<colon { line[place] = line[place].lowercased }
            let name = String(decoding: line[..<colon], as: UTF8.self)
            if connectionFields.contains(name) { continue }
            let value = line[(colon + 1)...].drop { $0 == UInt8(ascii: " ") }
            // These change too often for the table of headers.
            let varies = name == "content-length" || name == "x-consul-index"
            headers.add(
                name: name,
                value: String(decoding: value, as: UTF8.self),
                indexing: varies ? .nonIndexable : .indexable
            )
        }
        return headers
    }

    /// Without its CRLF.
    private static func line(from bytes: inout ByteBuffer) -> [UInt8] {
        guard let end = bytes.readableBytesSpan.firstOffset(of: UInt8(ascii: "\n"), from: 0),
            var line = bytes.readBytes(length: end + 1)
        else { return [] }
        line.removeLast(min(2, line.count))
        return line
    }
}
