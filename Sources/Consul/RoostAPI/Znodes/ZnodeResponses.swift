import Bytes
import ConsulProtocol
import ConsulServer
import HTTP
import LogCommands
import StateMachine
import TextFormats
import ZooKeeperProtocol

/// Responses about znodes. An error begins with ZooKeeper's name for it, which programs may read.
enum ZnodeResponses {
    static func respond(_ outcome: ZnodeOutcome, at path: ByteString) -> Response {
        switch outcome {
        case .created(let path, let stat): written(path, stat: stat)
        case .stat(let stat): written(path, stat: stat)
        case .deleted: .yes
        case .failed(let error): failure(error, at: path)
        default: .text(500, "unexpected outcome")
        }
    }

    static func failure(_ error: ZnodeError, at path: ByteString) -> Response {
        let name = Strconv.quoted(name: path)
        return switch error {
        case .noNode: .text(404, "NoNode: \(name) or its parent does not exist")
        case .noAuth:
            .text(
                403,
                "NoAuth: an access list does not allow this for \(name); "
                    + "prove an identity that it names, or send a management token"
            )
        case .badVersion: .text(409, "BadVersion: \(name) has changed; read it again")
        case .nodeExists: .text(409, "NodeExists: \(name) exists already")
        case .notEmpty: .text(409, "NotEmpty: \(name) has children; delete them first")
        case .noChildrenForEphemerals:
            .text(409, "NoChildrenForEphemerals: \(name) would lie below an ephemeral znode")
        case .invalidACL:
            .text(
                400,
                "InvalidACL: the list for \(name) is empty or too long, has a malformed ID, "
                    + "or names a scheme that cannot be proved here"
            )
        case .quotaExceeded:
            .text(
                409,
                "QuotaExceeded: \(name) would exceed a hard limit below /zookeeper/quota; "
                    + "delete znodes, or raise the limit"
            )
        case .badArguments: .text(400, "BadArguments: \(name) cannot be deleted")
        case .unimplemented:
            .text(400, "Unimplemented: a TTL needs --extended-types-enabled")
        default: .text(500, "\(error)")
        }
    }

    /// The znode's path in `?path=`.
    /// - Parameter isSequential: whether digits will be appended, so that the path may end in a
    ///   slash.
    static func path(in request: Request, isSequential: Bool = false) throws(Response) -> ByteString
    {
        let path = ByteString(request.parameters.first("path"))
        guard ZnodeWalk.isValid(path: path.bytes + (isSequential ? [UInt8(ascii: "0")] : [])) else {
            throw Response.text(
                400,
                "BadArguments: ?path= must begin with a slash, and have no empty name, "
                    + "no \".\" or \"..\", and no control character or emoji"
            )
        }
        return path
    }

    private static func written(_ path: ByteString, stat: Stat) -> Response {
        .object { json in
            json.member("Path", path)
            json.name("Stat")
            json.stat(stat)
        }
    }
}

extension JSONWriter {
    mutating func stat(_ stat: Stat) {
        beginObject()
        member("CreateIndex", stat.czxid)
        member("ModifyIndex", stat.mzxid)
        member("ChildrenIndex", stat.pzxid)
        member("CreateTime", ByteString(HTTPDate.jsonText(milliseconds: stat.ctimeMilliseconds)))
        member("ModifyTime", ByteString(HTTPDate.jsonText(milliseconds: stat.mtimeMilliseconds)))
        member("Version", Int(stat.version))
        member("ChildrenVersion", Int(stat.cversion))
        member("ACLVersion", Int(stat.aversion))
        let owner = SessionID(stat.ephemeralOwner)
        member("EphemeralOwner", orNull: owner.value == 0 ? nil : ByteString(owner.description))
        member("Size", Int(stat.dataLength))
        member("Children", Int(stat.childCount))
        endObject()
    }

    /// - Parameter prefix: a text to put before the members' names.
    mutating func members(of kind: ZnodeKind, prefix: String = "") {
        let word: ByteString =
            switch kind {
            case .persistent: "persistent"
            case .container: "container"
            case .timeToLive: "ttl"
            case .ephemeral: "ephemeral"
            }
        member(prefix + "ZnodeKind", word)
        if case .timeToLive(let lifetime) = kind {
            member(prefix + "TTLMilliseconds", Int(lifetime))
        }
    }

    mutating func accessList(_ entries: [ACLEntry]) {
        beginArray()
        for entry in entries {
            beginObject()
            member("Scheme", entry.identity.scheme)
            member("ID", entry.identity.id)
            member("Permissions", ByteString(entry.permissions.letters))
            endObject()
        }
        endArray()
    }
}
