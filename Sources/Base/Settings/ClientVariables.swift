/// The variables of a client. Each of Consul's has a twin that begins with ROOST_ and wins.
package struct ClientVariables: Sendable {
    /// A token, or the file that holds it.
    package enum Token: Equatable, Sendable {
        case secret(String)
        case file(String)
    }

    private static let prefixes = [SettingVariables.prefix, "CONSUL_"]

    /// Without empty variables, which count as unset.
    private let environment: [String: String]

    package init(_ environment: [String: String]) {
        self.environment = environment.filter { !$0.value.isEmpty }
    }

    /// The whole name of the variable that counts, and its value.
    package func find(_ name: String) -> (name: String, value: String)? {
        Self.prefixes.lazy.compactMap { prefix in
            environment[prefix + name].map { (prefix + name, $0) }
        }.first
    }

    package subscript(name: String) -> String? { find(name)?.value }

    /// A file wins over a secret of the same prefix, as in `consul`.
    package var token: Token? {
        Self.prefixes.lazy.compactMap { prefix in
            environment[prefix + "HTTP_TOKEN_FILE"].map(Token.file)
                ?? environment[prefix + "HTTP_TOKEN"].map(Token.secret)
        }.first
    }
}
