package import Bytes
package import HTTP
package import Replica

/// Access control of the HTTP API; `acl` in Consul's configuration.
package struct TokenSettings: Sendable {
    /// `acl.enabled`. Without it every client may do everything.
    package var isEnabled = false
    /// `acl.default_policy`: whether a client may do what no rule of its token decides.
    package var allowsByDefault = true
    /// `acl.down_policy`. A server only reports it: it has the tokens itself.
    package var downPolicy = "extend-cache"
    /// Whether `/v1/snapshot` is served only to programs on this machine.
    package var keepsSnapshotsLocal = false
    /// `acl.enable_key_list_policy`: listing keys needs the right `list` to their prefix.
    package var enablesKeyListPolicy = false
    /// `acl.tokens.initial_management`: the secret of a management token that is created with the
    /// cluster; "": none.
    package var initialManagement = ""
    /// `acl.tokens.default`: the secret used for clients that send none; "": they are anonymous.
    /// It can change at any time.
    package var fallback: @Sendable () -> ByteString = { "" }
    /// Sets the token of a kind, named as in /v1/agent/token/. The handler is called once, on any
    /// thread.
    package var set:
        @Sendable (String, ByteString, @escaping @Sendable (AdminResponse) -> Void) -> Void = {
            $2(.failure(500, "tokens cannot be set"))
        }
    /// The reset index from this node's data directory, which allows one more bootstrap; 0: none.
    package var bootstrapReset: @Sendable () -> UInt64 = { 0 }

    package init() {}

    /// The secret that holds now for a client that sent `sent`.
    func secret(sent: ByteString) -> ByteString { sent.bytes.isEmpty ? fallback() : sent }

    /// As named in the responses; without access control everything is allowed.
    package var defaultPolicy: DefaultPolicy {
        isEnabled && !allowsByDefault ? .deny : .allow
    }
}
