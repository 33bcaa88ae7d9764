import Bytes
import ConsulACL
import ConsulProtocol
import Foundation
import RoostClient

/// Asks a server, Roost's or Consul's, what the client's token may do with keys.
struct KeyRights {
    enum Verdicts: Equatable {
        /// Whether each is allowed, in the order of the questions.
        case given([Bool])
        case withoutACLs
        /// The server does not know the question.
        case unknown
    }

    private let client: ConsulClient
    private static let what = "checking the token's rights"

    init(at client: ConsulClient) { self.client = client.quiet }

    private struct Verdict: Decodable {
        var isAllowed: Bool

        enum CodingKeys: String, CodingKey { case isAllowed = "Allow" }
    }

    /// - Parameter names: at most `ConsulLimits.authorizationsMax`.
    func ask(_ access: String, on names: [String]) async throws -> Verdicts {
        let questions = names.map { ["Resource": "key", "Access": access, "Segment": $0] }
        var request = APIRequest(.post, "/v1/internal/acl/authorize", what: Self.what)
        request.body = try JSONEncoder().encode(questions)
        request.accepted = [400, 401, 404, 405, 413]
        let response = try await client.sendThroughElection(request)
        guard response.status == 200 else {
            return response.status == 401 ? .withoutACLs : .unknown
        }
        let verdicts = try ConsulClient.decode([Verdict].self, response, what: Self.what)
        guard verdicts.count == names.count else {
            throw CommandFailure(unexpected: response, what: Self.what)
        }
        return .given(verdicts.map(\.isAllowed))
    }

    // MARK: Lists of Consul

    /// Why a list of Consul may lack keys although no header says so; nil if it has all.
    ///
    /// Consul cannot be asked whether all keys under a prefix are readable. It has that question
    /// only for writes, and tells of filtered lists only from 1.11 on.
    func doubtAboutConsulsList(of prefix: String) async throws -> String? {
        if try await ask("write-prefix", on: [prefix]) == .given([true]) { return nil }
        let own = try await read("/v1/acl/token/self", accepted: [401, 403, 404])
        if own.status == 401 { return nil }
        guard own.status == 200 else { return Self.unproven }
        let token = try ConsulClient.decode(Holder.self, own, what: Self.what)
        // The release that added the header also removed this route.
        if token.secret != "anonymous",
            try await [404, 410].contains(read("/v1/acl/list", accepted: [403, 404, 410]).status)
        {
            return nil
        }
        // No rule is likely to name this key, so the rule for all other keys decides.
        if try await ask("read", on: [prefix + "\u{10ffff}"]) == .given([false]) {
            return Self.filtered
        }
        guard let rules = try await rules(of: token) else { return Self.unproven }
        let isDenied = rules.contains {
            $0.resource == .key && $0.level == .deny && $0.name.bytes.starts(with: prefix.utf8)
        }
        return isDenied ? Self.filtered : nil
    }

    static let filtered =
        "keys that the token may not read are left out; give a token that may read all, or a "
        + "narrower prefix"
    private static let unproven =
        "this Consul does not say whether ACLs hide keys; give a token that may write all these "
        + "keys, or read them and has acl = \"read\". consul kv export prints what it gets"

    /// A token, role or policy.
    private struct Holder: Decodable {
        var secret: String?
        var rules: String?
        var policies: [NamedLink]?
        var roles: [NamedLink]?

        enum CodingKeys: String, CodingKey {
            case secret = "SecretID"
            case rules = "Rules"
            case policies = "Policies"
            case roles = "Roles"
        }
    }

    /// All rules of a token; nil if one of its policies or roles cannot be read.
    private func rules(of token: Holder) async throws -> [AccessRule]? {
        guard let roles = try await read("role", token.roles ?? []),
            let policies = try await read("policy", ([token] + roles).flatMap { $0.policies ?? [] })
        else { return nil }
        return try? ([token] + policies).flatMap {
            try PolicyParser(ByteString($0.rules ?? "")).rules
        }
    }

    private func read(_ kind: String, _ links: [NamedLink]) async throws -> [Holder]? {
        var holders: [Holder] = []
        for link in links {
            let path = "/v1/acl/\(kind)/\(APIRequest.escaped(link.id ?? ""))"
            let response = try await read(path, accepted: [403, 404])
            guard response.status == 200 else { return nil }
            holders.append(try ConsulClient.decode(Holder.self, response, what: Self.what))
        }
        return holders
    }

    private func read(_ path: String, accepted: Set<UInt>) async throws -> ConsulClient.Response {
        try await client.send(.get, path, what: Self.what, accepted: accepted)
    }
}
