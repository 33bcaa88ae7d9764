import ZooKeeperAuth

/// The input as a JAAS file, as a principal, and as the response to a challenge of DIGEST-MD5.
package enum SASLTextEntry {
    package static func run(_ input: [UInt8]) {
        _ = try? JAASFile(input, section: "Server")
        _ = try? PrincipalRules().id(of: String(decoding: input, as: UTF8.self))
        var policy = SASLPolicy()
        policy.passwords = ["bob": "no input knows this"]
        var exchange = SASLExchange()
        let challenge = try? exchange.receive([], policy: policy) { 0 }
        precondition(challenge != nil, "no challenge")
        let step = try? exchange.receive(input, policy: policy) { 0 }
        precondition(step == nil, "proved without the password")
    }
}
