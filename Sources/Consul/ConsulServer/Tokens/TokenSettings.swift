package import HTTP
package import LogCommands

/// Access control of the HTTP API; `acl` in Consul's configuration. In a `ConsulLoop` the
/// `mode` is at least the cluster's.
package struct TokenSettings: Sendable {
    /// `acl.enabled`. Without it every client may do everything.
    package var isEnabled = false
    /// `acl.default_policy`: whether a client may do what no rule of its token decides.
    package var allowsByDefault = true
    /// `acl.down_policy`. A server only reports it: it has the tokens itself.
    package var downPolicy = "extend-cache"
    /// `acl.enable_key_list_policy`: listing keys needs the right `list` to their prefix.
    package var enablesKeyListPolicy = false
    /// `acl.tokens.initial_management`: the secret of a management token that is created with the
    /// cluster; "": none.
    package var initialManagement = ""

    package init() {}

    package var mode: ACLMode {
        get { ACLMode(isEnabled: isEnabled, allowsByDefault: allowsByDefault) }
        set { (isEnabled, allowsByDefault) = (newValue > .off, newValue < .deny) }
    }

    /// The default policy as named in the responses; without access control everything is allowed.
    package var defaultPolicy: DefaultPolicy {
        isEnabled && !allowsByDefault ? .deny : .allow
    }
}
