import GoFormats
import SwiftASN1

/// The values of ASN.1, read as tolerantly as Java reads them. The types of SwiftASN1 refuse some
/// that CAs write, such as an identifier made of a UUID, or a boolean that is its default.
extension ASN1Node {
    static let invalid = ASN1Error.invalidASN1Object(reason: "not the expected value")

    var children: [ASN1Node] {
        guard case .constructed(let nodes) = content else { return [] }
        return Array(nodes)
    }

    func child(_ index: Int) throws -> ASN1Node {
        let all = children
        guard index < all.count else { throw Self.invalid }
        return all[index]
    }

    /// The children of a SEQUENCE.
    var elements: [ASN1Node] {
        get throws {
            guard identifier == .sequence, case .constructed = content else { throw Self.invalid }
            return children
        }
    }

    /// The bytes of a string, joined if BER has cut it into pieces.
    var octets: [UInt8] {
        if case .primitive(let bytes) = content { return Array(bytes) }
        return children.flatMap(\.octets)
    }

    /// The n of a tag that is written [n].
    var contextTag: UInt? { identifier.tagClass == .contextSpecific ? identifier.tagNumber : nil }

    /// An OBJECT IDENTIFIER, with dots.
    var dotted: String {
        get throws {
            guard identifier == .objectIdentifier, case .primitive(let bytes) = content,
                let last = bytes.last, last < 0x80
            else { throw Self.invalid }
            var arcs: [UInt128] = []
            var arc: UInt128 = 0
            for byte in bytes {
                guard arc != 0 || byte != 0x80, arc.leadingZeroBitCount >= 7 else {
                    throw Self.invalid
                }
                arc = arc << 7 | UInt128(byte & 0x7f)
                if byte < 0x80 { arcs.append(exchange(&arc, with: 0)) }
            }
            let top = min(arcs[0] / 40, 2)
            arcs[0] -= top * 40
            return ([top] + arcs).map { String($0) }.joined(separator: ".")
        }
    }

    /// An INTEGER that is not negative, whatever its tag; at most `Int32.max`.
    var natural: Int {
        get throws {
            guard case .primitive(let bytes) = content, let first = bytes.first, first < 0x80 else {
                throw Self.invalid
            }
            return bytes.reduce(0) { min($0 << 8 | Int($1), Int(Int32.max)) }
        }
    }

    var isTrue: Bool { identifier == .boolean && octets.contains { $0 != 0 } }

    /// The bytes of a BIT STRING.
    var bits: [UInt8] {
        get throws {
            guard identifier == .bitString, case .primitive(let bytes) = content,
                let unused = bytes.first, unused < 8
            else { throw Self.invalid }
            var all = Array(bytes.dropFirst())
            if !all.isEmpty { all[all.count - 1] &= 0xff << unused }
            return all
        }
    }

    /// A UTCTime or GeneralizedTime, in seconds since 1970. It may have an offset or a fraction,
    /// or lack its seconds.
    var seconds: Int64 {
        get throws {
            var text = octets
            if identifier == .utcTime, let decade = text.first {
                text = Array((decade < UInt8(ascii: "5") ? "20" : "19").utf8) + text
            } else if identifier != .generalizedTime {
                throw Self.invalid
            }
            let digits = text.prefix { (0x30...0x39).contains($0) }.count
            guard digits == 12 || digits == 14 else { throw Self.invalid }
            if digits == 12 { text.insert(contentsOf: "00".utf8, at: digits) }
            if text.last != UInt8(ascii: "Z") { text.insert(UInt8(ascii: ":"), at: text.count - 2) }
            for (place, mark) in zip([12, 10, 8, 6, 4], "::T--".utf8) {
                text.insert(mark, at: place)
            }
            guard let milliseconds = GoTime.milliseconds(parsing: text) else { throw Self.invalid }
            return milliseconds / 1_000
        }
    }
}
