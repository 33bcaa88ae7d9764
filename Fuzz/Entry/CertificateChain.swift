import TransportSecurity

/// The input as a PEM file of CAs, and as certificates in DER with "----" between them: a chain
/// whose last one is trusted.
package enum CertificateChainEntry {
    private static let now: Int64 = 1_800_000_000

    package static func run(_ input: [UInt8]) {
        _ = TrustStore(pem: input)?.warnings(at: now)
        let chain = input.split(separator: Array("----".utf8)).map(Array.init)
        var store = TrustStore()
        let refusal = store.refusal(of: chain, as: [.client], now: now)
        precondition(refusal != nil, "an empty store trusts nobody")
        store.add(chain.suffix(1), from: "input")
        _ = store.warnings(at: now)
        _ = store.refusal(of: chain, as: [.server], host: "a.example", now: now)
    }
}
