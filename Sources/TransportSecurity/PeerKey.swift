import Crypto
import Foundation

/// The secret that the nodes of a cluster share, in the form of Consul's `encrypt`. Printing it
/// shows only its ID.
package struct PeerKey: Equatable, Sendable, CustomStringConvertible, CustomReflectable {
    /// Names the key in logs and certificates, and tells nothing about it.
    package let id: String
    /// The seed of the Ed25519 key of this key's CA.
    let authoritySeed: SymmetricKey
    /// What an agent shows a verified server. It admits agents only, and tells nothing of the key.
    let agentProof: String

    /// What a text must be, for errors.
    package static let form =
        "16, 24 or 32 bytes in base64, as from openssl rand -base64 32; at most "
        + "\(SecurityLimits().peerKeysMax) keys"

    /// Reads keys that are separated by commas or white space; nil unless all are valid.
    package static func list(_ text: String) -> [PeerKey]? {
        var keys: [PeerKey] = []
        for word in text.split(whereSeparator: { $0 == "," || $0.isWhitespace }) {
            guard let bytes = Data(base64Encoded: String(word)), [16, 24, 32].contains(bytes.count)
            else { return nil }
            let key = PeerKey(secret: SymmetricKey(data: bytes))
            if !keys.contains(key) { keys.append(key) }
            guard keys.count <= SecurityLimits().peerKeysMax else { return nil }
        }
        return keys
    }

    /// Reads a file of one key or more.
    package static func read(file path: String) throws(CredentialError) -> [PeerKey] {
        let bytes = try CredentialFiles.contents(of: path, limits: SecurityLimits())
        guard let keys = list(String(decoding: bytes, as: UTF8.self)), !keys.isEmpty else {
            throw CredentialError(path, "expected a peer key on each line: \(form)")
        }
        return keys
    }

    package var description: String { id }
    package var customMirror: Mirror { Mirror(self, children: ["id": id]) }

    /// HKDF-SHA256 (RFC 5869). Nodes of all versions must derive the same bytes.
    private init(secret: SymmetricKey) {
        authoritySeed = HKDF<SHA256>.deriveKey(
            inputKeyMaterial: secret,
            info: Array("roost peer key 1 authority".utf8),
            outputByteCount: 32
        )
        func code(_ purpose: String) -> String {
            HMAC<SHA256>.authenticationCode(for: Array(purpose.utf8), using: secret)
                .map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
        }
        id = String(code("roost peer key 1 id").prefix(16))
        agentProof = code("roost peer key 1 agent")
    }
}
