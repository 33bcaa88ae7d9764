import Bytes
import HTTP
import NIOCore

/// The lines of a message's head, as ranges of its bytes: what is passed on stays as it is.
struct HeadFields: Equatable {
    struct Field: Equatable {
        /// With its end, and with the lines that continue it.
        var line: Range<Int>
        var name: Range<Int>
        /// Without the blanks around it.
        var value: Range<Int>
    }

    private(set) var bytes: [UInt8]
    /// With its end.
    private(set) var firstLine = 0..<0
    private(set) var fields: [Field] = []

    /// - Parameter bytes: a head with its empty last line.
    init(_ bytes: [UInt8]) {
        self.bytes = bytes
        var start = 0
        while let end = bytes[start...].firstIndex(of: UInt8(ascii: "\n")) {
            let line = start..<(end + 1)
            start = end + 1
            if line.lowerBound == 0 {
                firstLine = line
            } else if bytes[line.lowerBound] == 0x20 || bytes[line.lowerBound] == 0x09,
                var last = fields.popLast()
            {
                last.line = last.line.lowerBound..<line.upperBound
                fields.append(last)
            } else if let field = field(line) {
                fields.append(field)
            }
        }
    }

    /// Begins a head, which `end` completes.
    /// - Parameter firstLine: with its end.
    init(firstLine: [UInt8]) {
        bytes = []
        bytes.reserveCapacity(512)
        bytes.append(contentsOf: firstLine)
        self.firstLine = bytes.indices
        fields.reserveCapacity(12)
    }

    /// - Parameter name: in lower case; its words get capitals, as Go writes them.
    mutating func append(name: String, value: String) {
        let start = bytes.count
        var beginsWord = true
        for byte in name.utf8 {
            let isLetter = byte >= UInt8(ascii: "a") && byte <= UInt8(ascii: "z")
            bytes.append(beginsWord && isLetter ? byte - 0x20 : byte)
            beginsWord = byte == UInt8(ascii: "-")
        }
        let colon = bytes.count
        bytes.append(contentsOf: ": ".utf8)
        bytes.append(contentsOf: value.utf8)
        let value = (colon + 2)..<bytes.count
        end()
        fields.append(Field(line: start..<bytes.count, name: start..<colon, value: value))
    }

    mutating func end() { bytes.append(contentsOf: "\r\n".utf8) }

    /// The lines of the fields, except those with these names, which are in lower case.
    func lines(without names: [String]) -> [UInt8] {
        fields.filter { field in !names.contains { has(field, named: $0) } }
            .flatMap { bytes[$0.line] }
    }

    /// X-Consul-Index.
    var index: UInt64? { value("x-consul-index").flatMap { UInt64($0) } }

    private func field(_ line: Range<Int>) -> Field? {
        guard let colon = bytes[line].firstIndex(of: UInt8(ascii: ":")) else { return nil }
        var value = (colon + 1)..<line.upperBound
        while let first = bytes[value].first, Self.isBlank(first) {
            value = (value.lowerBound + 1)..<value.upperBound
        }
        while let last = bytes[value].last, Self.isBlank(last) {
            value = value.lowerBound..<(value.upperBound - 1)
        }
        return Field(line: line, name: line.lowerBound..<colon, value: value)
    }

    private static func isBlank(_ byte: UInt8) -> Bool {
        byte == 0x20 || byte == 0x09 || byte == 0x0d || byte == 0x0a
    }

    /// - Parameter name: in lower case.
    func has(_ field: Field, named name: String) -> Bool {
        field.name.count == name.utf8.count
            && bytes[field.name].elementsEqual(name.utf8) { $0.lowercased == $1 }
    }

    /// The value of the first field of this name, which is in lower case.
    func value(_ name: String) -> String? {
        guard let field = fields.first(where: { has($0, named: name) }) else { return nil }
        return String(decoding: bytes[field.value], as: UTF8.self)
    }

    /// A response's head with these headers in place of those of the same names.
    func adding(_ headers: ResponseHeaders) -> ByteBuffer {
        let isRaw = value("content-security-policy") == "sandbox"
        var head = ByteBuffer(bytes: bytes[firstLine])
        head.writeBytes(headers.lines(isRaw: isRaw))
        for field in fields {
            let name = String(decoding: bytes[field.name], as: UTF8.self)
            if !headers.has(name, isRaw: isRaw) { head.writeBytes(bytes[field.line]) }
        }
        head.writeString("\r\n")
        return head
    }
}

/// Finds the end of a head in bytes that arrive in pieces.
struct HeadSearch {
    /// Bytes that contain no end.
    private var scanned = 0

    /// Length of the head with its empty line; nil: it is not complete.
    mutating func length(in buffer: ByteBuffer) -> Int? {
        let bytes = buffer.readableBytesSpan
        while let end = bytes.firstOffset(of: UInt8(ascii: "\n"), from: scanned) {
            var next = end + 1
            if next < bytes.byteCount, bytes[byte: next] == UInt8(ascii: "\r") { next += 1 }
            guard next < bytes.byteCount else {
                scanned = end
                return nil
            }
            if bytes[byte: next] == UInt8(ascii: "\n") {
                scanned = 0
                return next + 1
            }
            scanned = end + 1
        }
        scanned = bytes.byteCount
        return nil
    }
}
