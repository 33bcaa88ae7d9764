package import Bytes
import Crypto

/// The digest scheme's ids: "user:" and the base64 of SHA-1 over "user:password"
/// (DigestAuthenticationProvider.generateDigest).
package enum DigestIdentity {
    package static func id(of secret: [UInt8]) -> ByteString {
        let hash = Insecure.SHA1.hash(data: secret)
        let user = secret.prefix { $0 != UInt8(ascii: ":") }
        return ByteString(Array(user) + [UInt8(ascii: ":")] + Base64.encode(Array(hash)))
    }

    /// "digest:user" for "user:password" or "user:digest". A text without a colon is all secret.
    static func name(of credential: [UInt8]) -> String {
        let end = credential.firstIndex(of: UInt8(ascii: ":")) ?? 0
        return "digest:" + String(decoding: credential[..<end], as: UTF8.self)
    }

    package static func user(of id: ByteString) -> [UInt8] {
        Array(id.bytes.prefix { $0 != UInt8(ascii: ":") })
    }
}

private enum Base64 {
    private static let alphabet = Array(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8
    )

    static func encode(_ bytes: [UInt8]) -> [UInt8] {
        var text: [UInt8] = []
        text.reserveCapacity((bytes.count + 2) / 3 * 4)
        for start in stride(from: 0, to: bytes.count, by: 3) {
            let group = bytes[start..<min(start + 3, bytes.count)]
            var bits = group.reduce(UInt32(0)) { $0 << 8 | UInt32($1) }
            bits <<= UInt32(8 * (3 - group.count))
            for position in 0..<4 {
                let index = Int(bits >> UInt32(18 - 6 * position) & 63)
                text.append(position <= group.count ? alphabet[index] : UInt8(ascii: "="))
            }
        }
        return text
    }
}
