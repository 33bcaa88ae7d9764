import SwiftASN1
import X509

/// A certificate's subject as Java's `X500Principal.getName()` writes it (RFC 2253): the ID of
/// ZooKeeper's `x509` scheme.
enum SubjectText {
    private static let keywords: [ASN1ObjectIdentifier: String] = [
        [2, 5, 4, 3]: "CN", [2, 5, 4, 6]: "C", [2, 5, 4, 7]: "L", [2, 5, 4, 8]: "ST",
        [2, 5, 4, 9]: "STREET", [2, 5, 4, 10]: "O", [2, 5, 4, 11]: "OU",
        [0, 9, 2342, 19_200_300, 100, 1, 25]: "DC", [0, 9, 2342, 19_200_300, 100, 1, 1]: "UID",
    ]

    static func text(of subject: DistinguishedName) throws -> String {
        try subject.reversed().map { try $0.map(text(of:)).joined(separator: "+") }
            .joined(separator: ",")
    }

    private static func text(of attribute: RelativeDistinguishedName.Attribute) throws -> String {
        var serializer = DER.Serializer()
        try serializer.serialize(ASN1Any(attribute.value))
        let encoded = serializer.serializedBytes
        let keyword = keywords[attribute.type]
        if let keyword, let value = string(try DER.parse(encoded)) {
            return "\(keyword)=\(escaped(value))"
        }
        let digits = encoded.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
        return "\(keyword ?? "\(attribute.type)")=#\(digits.joined())"
    }

    /// Nil for other types and invalid text, so that two subjects never have one ID.
    private static func string(_ node: ASN1Node) -> String? {
        guard case .primitive(let bytes) = node.content else { return nil }
        switch node.identifier {
        case .utf8String, .printableString, .ia5String, .generalString:
            return String(validating: bytes, as: UTF8.self)
        case .teletexString:
            return String(String.UnicodeScalarView(bytes.map { Unicode.Scalar($0) }))
        case .bmpString where bytes.count.isMultiple(of: 2):
            let units = stride(from: bytes.startIndex, to: bytes.endIndex, by: 2).map {
                UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1])
            }
            return String(validating: units, as: UTF16.self)
        default: return nil
        }
    }

    private static func escaped(_ value: String) -> String {
        let characters = Array(value.unicodeScalars)
        let isInner: (Unicode.Scalar) -> Bool = { $0 != " " && $0 != "\r" }
        let first = characters.firstIndex(where: isInner) ?? characters.count
        let last = characters.lastIndex(where: isInner) ?? -1
        return characters.enumerated().map { index, character in
            if character == "\0" { return "\\00" }
            let isSpecial = ",=+<>#;\"\\".unicodeScalars.contains(character)
            return (isSpecial || index < first || index > last ? "\\" : "") + String(character)
        }.joined()
    }
}
