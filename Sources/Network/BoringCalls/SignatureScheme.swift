import CNIOBoringSSL

/// How a signature was made.
package enum SignatureScheme: Hashable, Sendable {
    case pkcs1(Digest)
    /// `mask` is the digest of MGF1.
    case pss(Digest, mask: Digest, saltBytes: UInt16)
    case ecdsa(Digest)
    case ed25519

    package enum Digest: Hashable, Sendable {
        case sha1, sha224, sha256, sha384, sha512

        /// An EVP_MD, which is static.
        var method: OpaquePointer? {
            switch self {
            case .sha1: unsafe EVP_sha1()
            case .sha224: unsafe EVP_sha224()
            case .sha256: unsafe EVP_sha256()
            case .sha384: unsafe EVP_sha384()
            case .sha512: unsafe EVP_sha512()
            }
        }
    }

    var digest: Digest? {
        switch self {
        case .pkcs1(let digest), .pss(let digest, _, _), .ecdsa(let digest): digest
        case .ed25519: nil
        }
    }
}
