import Foundation
import NIOSSL
import SwiftASN1

/// The certificates of a PEM text (RFC 7468). Other blocks, and the text between them, are skipped.
struct PEMCertificates {
    /// Each certificate in DER; empty for a block that cannot be used.
    private(set) var entries: [[UInt8]] = []
    /// Whether a certificate lacks its last line, as in a file that is being written.
    private(set) var isCutShort = false

    private static let (begin, dashes) = (Data("-----BEGIN ".utf8), Data("-----".utf8))

    init(_ bytes: [UInt8]) {
        var rest = Data(bytes)
        while let start = rest.range(of: Self.begin) {
            rest = rest[start.upperBound...]
            let labelEnd = rest.range(of: Self.dashes) ?? rest.endIndex..<rest.endIndex
            let label = String(decoding: rest[..<labelEnd.lowerBound], as: UTF8.self)
            rest = rest[labelEnd.upperBound...]
            let isOpenSSLs = label == "TRUSTED CERTIFICATE"
            guard isOpenSSLs || label == "CERTIFICATE" || label == "X509 CERTIFICATE" else {
                continue
            }
            guard let end = rest.range(of: Self.dashes)?.lowerBound,
                rest[end...].starts(with: "-----END ".utf8)
            else {
                isCutShort = true
                continue
            }
            let body = Data(base64Encoded: rest[..<end], options: .ignoreUnknownCharacters)
            let decoded = Array(body ?? Data())
            entries.append(isOpenSSLs ? Self.withoutTrustSettings(decoded) : decoded)
        }
    }

    /// OpenSSL appends `| uses that are trusted? | [0] uses that are rejected? | alias? |`. With
    /// rejected uses, a certificate is there to be distrusted.
    private static func withoutTrustSettings(_ bytes: [UInt8]) -> [UInt8] {
        guard !bytes.isEmpty,
            let certificate = try? NIOSSLCertificate(bytes: bytes, format: .der).toDERBytes()
        else { return [] }
        let settings = try? DER.parse(bytes.dropFirst(certificate.count))
        return settings?.children.contains { $0.contextTag == 0 } == true ? [] : certificate
    }
}
