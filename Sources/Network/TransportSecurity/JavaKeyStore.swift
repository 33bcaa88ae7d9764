import Crypto
import SwiftASN1

/// The entries of a JKS file. Numbers are big-endian; a text has two bytes of length before it,
/// and bytes have four.
///
///     | FEEDFEED | version 4 | count 4 | entries | SHA-1 of password, a constant and all before |
///     key:         | 1, 4 bytes | alias | time 8 | bytes: protected key | count 4 | certificates |
///     trusted:     | 2, 4 bytes | alias | time 8 | certificate |
///     certificate: | from version 2 on: its type, a text | bytes: DER |
struct JavaKeyStore {
    /// Each key in PKCS8, with the DER of its certificate and then of that one's issuers.
    private(set) var keys: [(key: [UInt8], chain: [[UInt8]])] = []
    private(set) var trusted: [[UInt8]] = []

    static let magic: [UInt8] = [0xfe, 0xed, 0xfe, 0xed]
    private static let digestBytes = Insecure.SHA1.byteCount

    private let path: String
    /// The password in big-endian UTF-16.
    private let password: [UInt8]
    private var rest: ArraySlice<UInt8>
    private var version = 0

    init(_ file: PEMFile) throws(CredentialError) {
        path = file.path
        password = file.password.utf16.flatMap { [UInt8($0 >> 8), UInt8($0 & 0xff)] }
        rest = file.bytes.dropLast(Self.digestBytes)
        // As in Java, the checksum is not verified without a password.
        let sum = Self.digest(password + Array("Mighty Aphrodite".utf8) + rest)
        guard password.isEmpty || sum.elementsEqual(file.bytes.suffix(Self.digestBytes)) else {
            throw CredentialError(path, "wrong password, or the store is damaged")
        }
        _ = try take(Self.magic.count)
        version = try number(bytes: 4)
        guard version == 1 || version == 2 else { throw invalid }
        for _ in 0..<(try number(bytes: 4)) { try readEntry() }
    }

    private mutating func readEntry() throws(CredentialError) {
        let kind = try number(bytes: 4)
        _ = try counted(lengthBytes: 2)
        _ = try take(8)
        if kind == 2 { return trusted.append(try certificate()) }
        guard kind == 1 else { throw invalid }
        let protected = try counted(lengthBytes: 4)
        var chain: [[UInt8]] = []
        for _ in 0..<(try number(bytes: 4)) { chain.append(try certificate()) }
        keys.append((try key(in: protected), chain))
    }

    private mutating func certificate() throws(CredentialError) -> [UInt8] {
        if version == 2 { _ = try counted(lengthBytes: 2) }
        return try counted(lengthBytes: 4)
    }

    /// The octets of the EncryptedPrivateKeyInfo are `| salt | key | SHA-1 of password and key |`.
    /// The key is XORed with a chain of hashes, each of the password and the one before.
    private func key(in protected: [UInt8]) throws(CredentialError) -> [UInt8] {
        let size = Self.digestBytes
        guard let octets = try? DER.parse(protected).child(1).octets, octets.count > 2 * size else {
            throw invalid
        }
        var key = Array(octets.dropFirst(size).dropLast(size))
        var mask = Array(octets.prefix(size))
        for place in key.indices {
            if place.isMultiple(of: size) { mask = Self.digest(password + mask) }
            key[place] ^= mask[place % size]
        }
        guard Self.digest(password + key).elementsEqual(octets.suffix(size)) else {
            throw CredentialError(
                path,
                password.isEmpty
                    ? "the JKS store needs its password"
                    : "its key has another password than the store; change it: keytool -keypasswd"
            )
        }
        return key
    }

    private static func digest(_ bytes: [UInt8]) -> [UInt8] {
        Array(Insecure.SHA1.hash(data: bytes))
    }

    private var invalid: CredentialError { CredentialError(path, "not a valid JKS store") }

    private mutating func take(_ count: Int) throws(CredentialError) -> [UInt8] {
        guard count <= rest.count else { throw invalid }
        defer { rest.removeFirst(count) }
        return Array(rest.prefix(count))
    }

    private mutating func number(bytes count: Int) throws(CredentialError) -> Int {
        try take(count).reduce(0) { $0 << 8 | Int($1) }
    }

    private mutating func counted(lengthBytes: Int) throws(CredentialError) -> [UInt8] {
        try take(try number(bytes: lengthBytes))
    }
}
