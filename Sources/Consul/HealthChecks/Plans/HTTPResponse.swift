import Bytes
import GoFormats
import HTTP

/// The response to one request, read piece by piece. Errors before the body are those of Go's
/// client; in the body they only end it, since Consul judges by the status.
package struct HTTPResponse {
    /// As the service words it: "200 OK".
    package private(set) var status = ""
    package private(set) var code = 0
    private(set) var location = ""
    private(set) var body: OutputTail
    /// Whether status and header fields are complete.
    private(set) var hasHead = false
    package private(set) var isComplete = false

    private let limits: HealthCheckLimits
    private let hasBody: Bool
    private let endsAtRedirect: Bool
    private var line = ByteWriter()
    private var expected = Line.status
    /// The last field, which the next line may continue.
    private var field: (name: String, value: String)?
    /// Bytes of lines since the beginning of the head, or of the body.
    private var lineBytes = 0
    private var bodyReader = BodyReader(.length(0))
    private var contentLength: Int?
    private var isChunked = false
    private var informationalResponses = 0

    private enum Line {
        case status, field
    }

    /// - Parameters:
    ///   - hasBody: false for the response to a HEAD.
    ///   - endsAtRedirect: whether the body of a redirect is left out.
    package init(
        hasBody: Bool = true,
        endsAtRedirect: Bool = false,
        outputBytesMax: Int,
        _ limits: HealthCheckLimits
    ) {
        self.hasBody = hasBody
        self.endsAtRedirect = endsAtRedirect
        self.limits = limits
        body = OutputTail(bytesMax: outputBytesMax)
    }

    var isRedirect: Bool { [301, 302, 303, 307, 308].contains(code) && !location.isEmpty }

    /// Reads the next bytes from the service; those after the response are ignored.
    package mutating func read(_ bytes: RawSpan) throws(CheckError) {
        var offset = 0
        while offset < bytes.byteCount, !isComplete {
            if hasHead {
                offset += readBody(bytes.extracting(offset..<bytes.byteCount))
            } else {
                offset = try readLine(bytes, from: offset)
            }
        }
    }

    /// The service closed the connection.
    package mutating func end() throws(CheckError) {
        isComplete = true
        if hasHead { return }
        if expected == .status, line.count > 0 {
            throw Self.broken("malformed HTTP response", quoting: line.bytes, limits)
        }
        throw CheckError(lineBytes == 0 ? "EOF" : "unexpected EOF")
    }

    private static func broken(
        _ reason: String,
        quoting bytes: some Collection<UInt8>,
        _ limits: HealthCheckLimits
    ) -> CheckError {
        let text = String(decoding: bytes.prefix(limits.quotedBytesMax), as: UTF8.self)
        return CheckError(
            "net/http: HTTP/1.x transport connection broken: \(reason) \(Strconv.quoted(text))"
        )
    }

    // MARK: Body

    /// Returns how many bytes were read.
    private mutating func readBody(_ bytes: RawSpan) -> Int {
        guard let piece = try? bodyReader.next(bytes) else {
            isComplete = true
            return 0
        }
        if piece.isContent {
            body.append(bytes.extracting(0..<piece.byteCount))
        } else {
            lineBytes += piece.byteCount
        }
        isComplete =
            bodyReader.isEnded || body.total >= limits.bodyBytesMax
            || lineBytes > limits.headBytesMax
        return piece.byteCount
    }

    // MARK: Head

    /// Returns the offset after what was read.
    private mutating func readLine(
        _ bytes: RawSpan,
        from offset: Int
    ) throws(CheckError) -> Int {
        let end = bytes.firstOffset(of: UInt8(ascii: "\n"), from: offset)
        let piece = bytes.extracting(offset..<(end ?? bytes.byteCount))
        lineBytes += piece.byteCount + (end == nil ? 0 : 1)
        guard lineBytes <= limits.headBytesMax else {
            let limit = limits.headBytesMax
            throw CheckError("net/http: server response headers exceeded \(limit) bytes; aborted")
        }
        line.append(piece)
        // What is not HTTP may never end its line.
        let protocolName = "HTTP/".utf8.prefix(line.count)
        if expected == .status, !line.bytes.starts(with: protocolName) {
            throw Self.broken("malformed HTTP response", quoting: line.bytes, limits)
        }
        guard let end else { return bytes.byteCount }
        if line.bytes.last == UInt8(ascii: "\r") { line.bytes.removeLast() }
        let text = String(decoding: line.bytes, as: UTF8.self)
        line.bytes.removeAll(keepingCapacity: true)
        try handle(text)
        return end + 1
    }

    private mutating func handle(_ line: String) throws(CheckError) {
        switch expected {
        case .status: try readStatus(line)
        case .field: if line.isEmpty { try endHead() } else { try readField(line) }
        }
    }

    private mutating func readStatus(_ line: String) throws(CheckError) {
        guard let space = line.firstIndex(of: " ") else {
            throw Self.broken("malformed HTTP response", quoting: line.utf8, limits)
        }
        let text = line[space...].drop { $0 == " " }
        let digits = text.prefix { $0 != " " }
        guard digits.utf8.count == 3, let code = UInt16(digits) else {
            throw Self.broken("malformed HTTP status code", quoting: digits.utf8, limits)
        }
        self.code = Int(code)
        status = String(text.prefix(limits.quotedBytesMax))
        expected = .field
        // The fields of an informational response say nothing of this one.
        (location, contentLength, isChunked) = ("", nil, false)
    }

    private mutating func readField(_ line: String) throws(CheckError) {
        // A line that begins with a blank continues the field (RFC 9112, 5.2).
        if field != nil, line.first.map(Self.isBlank) == true {
            field?.value += " \(Self.trimmed(line[...]))"
            return
        }
        try endField()
        guard let colon = line.firstIndex(of: ":") else {
            throw Self.broken("malformed MIME header line:", quoting: line.utf8, limits)
        }
        let value = Self.trimmed(line[line.index(after: colon)...])
        field = (name: line[..<colon].lowercased(), value: String(value))
    }

    private mutating func endField() throws(CheckError) {
        guard let field = field.take() else { return }
        let value = Self.trimmed(field.value[...])
        switch field.name {
        case "content-length":
            guard let length = Int(value.prefix { $0 != " " }), length >= 0 else {
                throw Self.broken("bad Content-Length", quoting: value.utf8, limits)
            }
            contentLength = length
        case "transfer-encoding": isChunked = value.lowercased().contains("chunked")
        case "location": if location.isEmpty { location = String(value) }
        default: break
        }
    }

    private static func isBlank(_ character: Character) -> Bool {
        character == " " || character == "\t"
    }

    private static func trimmed(_ text: Substring) -> Substring {
        var text = text.drop(while: isBlank)
        while text.last.map(isBlank) == true { text.removeLast() }
        return text
    }

    private mutating func endHead() throws(CheckError) {
        try endField()
        if code < 200, code != 101 {
            informationalResponses += 1
            guard informationalResponses <= limits.informationalResponsesMax else {
                throw CheckError("net/http: too many 1xx informational responses")
            }
            expected = .status
            return
        }
        hasHead = true
        lineBytes = 0
        let isBodyless = !hasBody || code < 200 || code == 204 || code == 304
        if !isBodyless, !(endsAtRedirect && isRedirect) { bodyReader.begin(framing) }
        isComplete = bodyReader.isEnded
    }

    private var framing: BodyReader.Framing {
        if isChunked { return .chunked }
        return contentLength.map { .length($0) } ?? .untilClose
    }
}
