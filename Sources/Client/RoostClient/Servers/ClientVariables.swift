package import Foundation

/// A client's environment variables. Each CONSUL_ variable can also be given with the prefix
/// ROOST_, which takes precedence.
package struct ClientVariables: Sendable {
    /// A token, or the file that holds it.
    package enum Token: Equatable, Sendable {
        case secret(String)
        case file(String)
    }

    private static let prefixes = ["ROOST_", "CONSUL_"]

    /// The variables that have a value. Empty ones count as unset.
    private let environment: [String: String]

    package init(_ environment: [String: String]) {
        self.environment = environment.filter { !$0.value.isEmpty }
    }

    /// Returns the full name and the value of the variable that takes precedence.
    package func find(_ name: String) -> (name: String, value: String)? {
        Self.prefixes.lazy.compactMap { prefix in
            environment[prefix + name].map { (prefix + name, $0) }
        }.first
    }

    package subscript(name: String) -> String? { find(name)?.value }

    /// `HTTP_TOKEN_FILE` takes precedence over `HTTP_TOKEN` with the same prefix, as in `consul`.
    package var token: Token? {
        Self.prefixes.lazy.compactMap { prefix in
            environment[prefix + "HTTP_TOKEN_FILE"].map(Token.file)
                ?? environment[prefix + "HTTP_TOKEN"].map(Token.secret)
        }.first
    }

    /// The servers in the value of `HTTP_ADDR`. A socket's path may have commas, unless another
    /// address follows it.
    package static func addresses(in value: String) -> [String] {
        if value.hasPrefix("unix:"), !value.drop(while: { $0 != "," }).contains(":") {
            return [value]
        }
        return value.split(separator: ",").map { $0.trimmingCharacters(in: .whitespaces) }
    }

    /// The secret in a token's file; nil unless the file has exactly one word.
    package static func secret(inFile contents: Data) -> String? {
        let text = String(validating: contents.prefix(ClientLimits.tokenBytesMax), as: UTF8.self)
        let words = (text ?? "").split(whereSeparator: \.isWhitespace)
        return words.count == 1 ? String(words[0]) : nil
    }

    /// The parameters that keep all requests within a namespace and partition. The arguments
    /// override the variables.
    package func scope(namespace: String? = nil, partition: String? = nil) -> APIRequest.Query {
        [("ns", namespace ?? self["NAMESPACE"]), ("partition", partition ?? self["PARTITION"])]
            .filter { $1 != nil && $1 != "default" }
    }

    /// The settings of TLS, without `CAPATH`, which an agent does not read.
    package func tls() throws(RoostError) -> Roost.TLS {
        var tls = Roost.TLS()
        tls.caFile = self["CACERT"]
        tls.certificateFile = self["CLIENT_CERT"]
        tls.keyFile = self["CLIENT_KEY"]
        tls.serverName = self["TLS_SERVER_NAME"]
        tls.isRequired = try bool("HTTP_SSL") ?? false
        tls.verifiesServer = try bool("HTTP_SSL_VERIFY") ?? true
        return tls
    }

    /// Accepts the spellings that Go accepts.
    private func bool(_ suffix: String) throws(RoostError) -> Bool? {
        guard let (name, value) = find(suffix) else { return nil }
        switch value {
        case "1", "t", "T", "true", "TRUE", "True": return true
        case "0", "f", "F", "false", "FALSE", "False": return false
        default:
            throw RoostError(.invalidArgument, "\(name) is \"\(value)\"; expected true or false")
        }
    }
}
