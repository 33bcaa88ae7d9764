import Settings
import ZnodeAccess

extension ServerConfiguration {
    /// For ZooKeeper's ports and for HTTP alike.
    var znodeWrites: WritePolicy {
        var policy = WritePolicy()
        policy.allowsTimeToLive = settings.bool(.extendedTypesEnabled)
        policy.enforcesQuota = settings.bool(.enforceQuota)
        return policy
    }
}
