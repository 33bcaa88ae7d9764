import CNIOBoringSSL

/// A public key, with which BoringSSL verifies signatures.
///
/// This module calls the BoringSSL within swift-nio-ssl, for what no Swift interface offers.
/// swift-crypto lacks signatures that CAs make: RSASSA-PSS with openssl's length of salt, SHA-224,
/// and P-224. The module must never see a private key.
///
/// Map: `PublicKey`, and the `SignatureScheme` that it is used with; `TLSAlert`.
package enum PublicKey: Hashable, Sendable {
    /// A SubjectPublicKeyInfo in DER.
    case info([UInt8])
    /// An RSAPublicKey in DER, of a key that is only for RSASSA-PSS.
    case pssOnly([UInt8])

    package enum Kind: Hashable, Sendable {
        case rsa(bits: Int)
        case ecdsa(bits: Int)
        case ed25519
    }

    /// The key's algorithm, or nil if the key is invalid or of an unsupported kind.
    package var kind: Kind? { unsafe withKey { unsafe Self.kind(of: $0) } }

    package func verifies(
        _ signature: [UInt8],
        of message: [UInt8],
        by scheme: SignatureScheme
    ) -> Bool {
        let isValid: Bool? = unsafe withKey { key in
            guard fits(scheme, kind: unsafe Self.kind(of: key)),
                let context = unsafe EVP_MD_CTX_new()
            else { return false }
            defer { unsafe EVP_MD_CTX_free(context) }
            var options: OpaquePointer?
            guard
                unsafe EVP_DigestVerifyInit(context, &options, scheme.digest?.method, nil, key) == 1
            else { return false }
            if case .pss(_, let mask, let saltBytes) = scheme {
                guard unsafe EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1,
                    unsafe EVP_PKEY_CTX_set_rsa_mgf1_md(options, mask.method) == 1,
                    unsafe EVP_PKEY_CTX_set_rsa_pss_saltlen(options, CInt(saltBytes)) == 1
                else { return false }
            }
            return unsafe EVP_DigestVerify(
                context,
                signature,
                signature.count,
                message,
                message.count
            ) == 1
        }
        return isValid == true
    }

    private func fits(_ scheme: SignatureScheme, kind: Kind?) -> Bool {
        switch (self, kind, scheme) {
        case (.info, .rsa, .pkcs1), (_, .rsa, .pss), (_, .ecdsa, .ecdsa), (_, .ed25519, .ed25519):
            true
        default: false
        }
    }

    private static func kind(of key: OpaquePointer) -> Kind? {
        switch unsafe EVP_PKEY_id(key) {
        case EVP_PKEY_RSA: .rsa(bits: Int(unsafe EVP_PKEY_bits(key)))
        case EVP_PKEY_EC: .ecdsa(bits: Int(unsafe EVP_PKEY_bits(key)))
        case EVP_PKEY_ED25519: .ed25519
        default: nil
        }
    }

    /// Runs `body` with the parsed key. Returns nil if the key is invalid.
    private func withKey<Value>(_ body: (OpaquePointer) -> Value?) -> Value? {
        // The thread's queue of errors is shared with its TLS connections.
        defer { ERR_clear_error() }
        guard let key = unsafe parsed() else { return nil }
        defer { unsafe EVP_PKEY_free(key) }
        return unsafe body(key)
    }

    /// An EVP_PKEY, which the caller frees.
    private func parsed() -> OpaquePointer? {
        switch self {
        case .info(let bytes):
            return unsafe bytes.withUnsafeBufferPointer { buffer in
                var start = buffer.baseAddress
                return unsafe d2i_PUBKEY(nil, &start, buffer.count)
            }
        case .pssOnly(let bytes):
            return unsafe bytes.withUnsafeBufferPointer { buffer in
                var start = buffer.baseAddress
                return unsafe d2i_PublicKey(EVP_PKEY_RSA, nil, &start, buffer.count)
            }
        }
    }
}
