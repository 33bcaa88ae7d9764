/// Who a client of znodes is, on ZooKeeper's ports and over HTTP alike.
///
/// The module must never decide what an access list allows: the state machine does, so that all
/// members decide alike.
///
/// Map: `ClientAuthentication` collects what a client proves, by `AuthenticationRules`.
/// `DigestIdentity` makes the IDs of passwords. `AccessListText` shows lists without their secrets.
/// `WritePolicy` is what a server's settings add to a write.
package enum IdentityLimits {
    /// Identities of one connection, or of one request over HTTP.
    package static let countMax = 64
    /// Bytes of their IDs, which every write carries into the log.
    static let bytesMax = 4 << 10
}
