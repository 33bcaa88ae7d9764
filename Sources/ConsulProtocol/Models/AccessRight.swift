public import Bytes

/// A right that rules of Consul's ACL policies grant.
public struct AccessRight: Equatable, Sendable {
    public enum Resource: String, Sendable {
        case acl, agent, event, key, node, `operator`, query, service, session
    }

    public enum Access: String, Sendable {
        case read, write
    }

    public var resource: Resource
    public var access: Access
    /// The key, node or service; nil: all of them, or the resource has no names.
    public var name: ByteString?

    public init(_ resource: Resource, _ access: Access, on name: ByteString? = nil) {
        self.resource = resource
        self.access = access
        self.name = name
    }

    /// As errors name it: "service:write".
    public var permission: String { "\(resource.rawValue):\(access.rawValue)" }
}
