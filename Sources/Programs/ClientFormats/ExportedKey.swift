package import Bytes
import GoFormats
import JSON

/// An entry of `consul kv export`: {"key": "app/mode", "flags": 0, "value": "ZmFzdA=="}.
package struct ExportedKey: Equatable, Sendable {
    package var key: ByteString
    package var flags: UInt64
    package var value: [UInt8]

    package init(key: ByteString, flags: UInt64, value: [UInt8]) {
        self.key = key
        self.flags = flags
        self.value = value
    }
}

extension ExportedKey {
    /// Decodes an entry. As in Go, the case of names does not matter, and unknown members and nulls
    /// are ignored. So an element of /v1/kv/?recurse is an entry too.
    init(json text: [UInt8]) throws(DecodeError) {
        // The parser would replace such bytes, and the key would get another name.
        guard String(validating: text, as: UTF8.self) != nil else {
            throw DecodeError("not UTF-8; save the file as UTF-8 or UTF-16")
        }
        let json = try JSONParser.parse(text.rawSpan, depthMax: FormatLimits.jsonDepthMax)
        self.init(key: "", flags: 0, value: [])
        if case .object(let members) = json {
            for member in members where member.value != .null { try read(member) }
        }
        guard !key.bytes.isEmpty else { throw DecodeError("\"key\" is missing or empty") }
    }

    private mutating func read(_ member: JSONMember) throws(DecodeError) {
        let name = member.name.lowercased()
        switch (name, member.value) {
        case ("key", .string(let text)): key = text
        case ("value", .string(let text)):
            do { value = try Base64.decoded(text.bytes) } catch {
                throw DecodeError("\"value\" must be base64: \(error.text)")
            }
        case ("key", _), ("value", _): throw DecodeError("\"\(name)\" must be a string")
        case ("flags", let json):
            guard case .number(let digits) = json, let number = UInt64(digits) else {
                throw DecodeError("\"flags\" must be a whole number from 0 to \(UInt64.max)")
            }
            flags = number
        case ("namespace", let json), ("partition", let json):
            guard json == .string("") || json == .string("default") else {
                throw DecodeError("there are no \(name)s here; remove \"\(name)\"")
            }
        default: break
        }
    }
}
