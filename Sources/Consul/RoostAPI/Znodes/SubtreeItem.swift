import Bytes
import ConsulProtocol
import LogCommands
import StateMachine
import TextFormats
import ZooKeeperProtocol

/// One znode in the body of PUT /v1/roost/subtree.
struct SubtreeItem: Sendable {
    let path: ByteString
    /// The existing znode as the client read it; nil if the znode is to be created.
    let stamp: ZnodeStamp?
    let setsData: Bool
    let data: [UInt8]?
    let acl: [ACLEntry]?
    /// The kind as it is stored. It is set only together with the data and the list.
    let owner: Int64
    /// The least data version, and the least number for the next sequential child.
    let version: Int32?
    let sequence: Int32?

    private static let names = [
        "Path", "Data", "ACL", "ZnodeKind", "TTLMilliseconds", "Version", "Sequence", "Replaces",
    ]

    /// The size of the write in ZooKeeper's protocol.
    var requestBytes: Int { ZnodeWrite.requestBytes(path: path, data: data, acl: acl) }

    static func list(_ json: JSONValue, in subtree: ZnodeWalk, policy: WritePolicy)
        throws(DecodeError) -> [SubtreeItem]
    {
        let countMax = ConsulLimits.subtreeWritesMax
        guard case .array(let elements) = json, elements.count <= countMax else {
            throw DecodeError("expected a list of at most \(countMax) znodes")
        }
        var items: [SubtreeItem] = []
        for element in elements {
            let fields = try ZnodeBody.fields(of: element, named: names)
            guard case .string(let path)? = fields["Path"], ZnodeWalk.isValid(path: path.bytes),
                subtree.contains(path.bytes)
            else { throw DecodeError("each Path must be ?path=, or a valid path below it") }
            do throws(DecodeError) {
                items.append(try SubtreeItem(at: path, fields, policy: policy))
            } catch {
                throw DecodeError("\(Strconv.quoted(name: path)): \(error.text)")
            }
        }
        return items
    }

    private init(at path: ByteString, _ fields: [String: JSONValue], policy: WritePolicy)
        throws(DecodeError)
    {
        self.path = path
        stamp = try Self.stamp(fields["Replaces"])
        setsData = fields["Data"] != nil
        data = try ZnodeBody.data(fields["Data"] ?? .null)
        acl = try ZnodeBody.list(fields["ACL"])
        owner = try Self.owner(fields, policy: policy)
        version = try Self.number("Version", in: fields, from: stamp == nil ? .min : 0)
        sequence = try Self.number("Sequence", in: fields, from: 0)
        let hasKind = fields["ZnodeKind"] != nil || fields["TTLMilliseconds"] != nil
        let isPart = stamp != nil && !hasKind && (setsData || acl != nil || sequence != nil)
        guard setsData && acl != nil || isPart, setsData || version == nil else {
            throw DecodeError(
                "give Data and ACL, or with Replaces any of Data, ACL and Sequence; "
                    + "a kind needs Data and ACL, and Version needs Data"
            )
        }
        let isOfServers =
            (path.bytes + "/".utf8).starts(with: "/zookeeper/".utf8)
            && !path.bytes.starts(with: "/zookeeper/quota/".utf8)
        guard !isOfServers || !setsData && sequence == nil else {
            throw DecodeError("only the access list of the servers' own znodes can be set here")
        }
    }

    private static func owner(_ fields: [String: JSONValue], policy: WritePolicy)
        throws(DecodeError) -> Int64
    {
        switch try ZnodeBody.kind(fields["ZnodeKind"], lifetime: fields["TTLMilliseconds"]) {
        case .container: return ZnodeKind.containerOwner
        case .timeToLive(let lifetime):
            guard policy.allowsTimeToLive, let owner = ZnodeKind.owner(lifetime: lifetime) else {
                throw DecodeError("a TTL needs servers with --extended-types-enabled")
            }
            return owner
        case .plain, .revival: return 0
        }
    }

    private static func number(_ name: String, in fields: [String: JSONValue], from least: Int32)
        throws(DecodeError) -> Int32?
    {
        guard let json = fields[name], json != .null else { return nil }
        guard case .number(let text) = json, let number = Int32(text), number >= least else {
            throw DecodeError("\(name) must be a whole number from \(least) to \(Int32.max)")
        }
        return number
    }

    private static func stamp(_ json: JSONValue?) throws(DecodeError) -> ZnodeStamp? {
        guard let json, json != .null else { return nil }
        let names = ["CreateIndex", "ModifyIndex", "ACLVersion"]
        let fields = try ZnodeBody.fields(of: json, named: names)
        let numbers = names.map { name in
            if case .number(let text)? = fields[name] { text } else { "" }
        }
        guard let created = UInt64(numbers[0]), let modified = UInt64(numbers[1]),
            let version = Int32(numbers[2])
        else { throw DecodeError("Replaces needs the CreateIndex, ModifyIndex and ACLVersion") }
        return ZnodeStamp(czxid: created, mzxid: modified, aversion: version)
    }
}
