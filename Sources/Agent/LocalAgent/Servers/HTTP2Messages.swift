import Bytes
import ConsulProtocol
import HTTP
import NIOCore
import NIOHPACK
import NIOHTTP2

/// A request's head in the form of HTTP/2. Whatever a client sent, the result is valid (RFC 9113,
/// 8.2 and 8.3): an error would end the connection for all clients.
enum HTTP2Request {
    private static let connectionFields: Set = [
        "connection", "keep-alive", "proxy-connection", "transfer-encoding", "upgrade", "te",
        "http2-settings", "host",
    ]
    private static let tagField = ClusterTag.header.lowercased()

    /// - Parameter head: one that `RequestHead` accepts.
    static func headers(
        of head: ByteBuffer,
        tag: String,
        isTLS: Bool
    ) throws(AgentError) -> HPACKHeaders {
        let head = HeadFields(head.readableBytesSpan.copiedBytes())
        let words = head.bytes[head.firstLine].split(separator: UInt8(ascii: " "))
        let method = String(decoding: words.first ?? [], as: UTF8.self)
        guard words.count == 3, method != "CONNECT" else { throw .malformed("invalid request") }
        let host = head.fields.first { head.has($0, named: "host") }.map { head.bytes[$0.value] }
        var headers = HPACKHeaders()
        headers.reserveCapacity(head.fields.count + 5)
        headers.add(name: ":method", value: method)
        headers.add(name: ":scheme", value: isTLS ? "https" : "http")
        headers.add(
            name: ":authority",
            value: host?.isEmpty == false ? escaped(host ?? []) : "roost"
        )
        // Most paths come once, and would push the other fields out of HPACK's table.
        headers.add(name: ":path", value: escaped(words[1]), indexing: .nonIndexable)
        headers.add(name: tagField, value: tag)
        for field in head.fields {
            let name = String(decoding: head.bytes[field.name].map(\.lowercased), as: UTF8.self)
            if connectionFields.contains(name) { continue }
            if name == "content-length", headers.contains(name: name) { continue }
            headers.add(name: name, value: value(of: field, in: head))
        }
        return headers
    }

    /// With percent escapes for all but printable ASCII.
    private static func escaped(_ bytes: ArraySlice<UInt8>) -> String {
        func isPlain(_ byte: UInt8) -> Bool { byte > 0x20 && byte < 0x7f }
        if bytes.allSatisfy(isPlain) { return String(decoding: bytes, as: UTF8.self) }
        let escaped = bytes.flatMap {
            isPlain($0) ? [$0] : Array("%\(Hexadecimal.text([$0]))".utf8)
        }
        return String(decoding: escaped, as: UTF8.self)
    }

    /// With the lines that continue it.
    private static func value(of field: HeadFields.Field, in head: HeadFields) -> String {
        guard field.line.upperBound - field.value.upperBound > 2 else {
            return String(decoding: head.bytes[field.value], as: UTF8.self)
        }
        let words = head.bytes[(field.name.upperBound + 1)..<field.line.upperBound]
            .split { $0 <= 0x20 }
        return String(decoding: Array(words.joined(separator: [0x20])), as: UTF8.self)
    }
}

/// A response's head in the form of HTTP/1.1.
struct HTTP2Response {
    let fields: HeadFields
    let framing: ResponseFraming

    /// Nil if it is malformed.
    /// - Parameter headers: validated by `NIOHTTP2Handler`, so that none has a line's end.
    init?(_ headers: HPACKHeaders, isOfHead: Bool) {
        guard let first = headers.first, first.name == ":status", let status = Int(first.value),
            (100...999).contains(status)
        else { return nil }
        var fields = HeadFields(firstLine: Self.statusLine(status))
        var body = BodyReader.Framing.chunked
        for (name, value, _) in headers.dropFirst() {
            if name == "content-length" {
                guard let length = Int(value), length >= 0 else { return nil }
                body = .length(length)
            }
            fields.append(name: name, value: value)
        }
        if isOfHead || !ResponseHead.hasBody(status: status) { body = .length(0) }
        if body == .chunked { fields.append(name: "transfer-encoding", value: "chunked") }
        fields.end()
        self.fields = fields
        framing = ResponseFraming(status: status, body: body)
    }

    private static let successLine = Array("HTTP/1.1 200 OK\r\n".utf8)

    /// With the phrase that a server has for the status.
    private static func statusLine(_ status: Int) -> [UInt8] {
        if status == 200 { return successLine }
        var writer = ByteWriter()
        ResponseHead(status: status).write(to: &writer, bodyBytes: 0, date: [])
        return writer.bytes.prefix { $0 != UInt8(ascii: "\n") } + [UInt8(ascii: "\n")]
    }
}

/// What a server's SETTINGS allow.
struct HTTP2PeerSettings {
    /// What `NIOHTTP2Handler` assumes until it is told.
    private(set) var streamsMax = 100
    private var frameBytesMax = 1 << 14
    private var headerListBytesMax = Int.max

    mutating func adopt(_ settings: HTTP2Settings) {
        for setting in settings {
            switch setting.parameter {
            case .maxConcurrentStreams: streamsMax = setting.value
            case .maxFrameSize: frameBytesMax = setting.value
            case .maxHeaderListSize: headerListBytesMax = setting.value
            default: break
            }
        }
    }

    /// Whether they fit the server's limit, and one frame: the library sends no CONTINUATION.
    func admits(_ headers: HPACKHeaders) -> Bool {
        // RFC 9113, 6.5.2.
        let bytes = headers.reduce(0) { $0 + $1.name.utf8.count + $1.value.utf8.count + 32 }
        guard bytes <= headerListBytesMax else { return false }
        // Huffman's code takes up to 30 bits for a byte.
        if 4 * bytes <= frameBytesMax { return true }
        var encoder = HPACKEncoder(allocator: ByteBufferAllocator())
        var encoded = ByteBuffer()
        guard (try? encoder.encode(headers: headers, to: &encoded)) != nil else { return false }
        // The connection's table differs from this one, which changes the length of each index.
        return encoded.readableBytes + 4 * headers.count <= frameBytesMax
    }
}
