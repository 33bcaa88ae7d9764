import Bytes
import ConsulProtocol
import Foundation
import RoostClient
import TextFormats

/// A znode in a page of /v1/roost/subtree.
struct ListedZnode {
    let path: ByteString
    /// It is nil if the client may not read the znode.
    var record: ZnodeRecord?
    /// The client's permissions, out of "cdrwa".
    var allowed = ""
}

extension ZnodeClient {
    static let subtreeRoute = "/v1/roost/subtree"

    /// Visits a znode and all below it, parents first. Each page is of another moment.
    /// - Returns: the index of the newest state that was read.
    @discardableResult
    func walk(
        from root: String,
        withData: Bool,
        isRecursive: Bool = true,
        _ visit: (ListedZnode) throws -> Void
    ) async throws -> UInt64 {
        let query: APIRequest.Query = [("path", root)] + (withData ? [] : [("values", "false")])
        let what = "reading the znodes from \(root)"
        let list = APIRequest(.get, Self.subtreeRoute, query, what: what)
        var (next, index): (String?, UInt64) = (nil, 0)
        repeat {
            let request = isRecursive ? list.page(after: next) : list.adding([("limit", "1")])
            let response = try await send(request, for: root)
            // `JSONDecoder` takes several times the work.
            let depthMax = ConsulLimits().jsonDepthMax
            guard let page = try? JSONParser.parse(response.body.bytes, depthMax: depthMax),
                case .array(let items)? = page.value(of: "Items"),
                let znodes = try? items.map(ListedZnode.init)
            else { throw CommandFailure(unexpected: response, what: what) }
            try znodes.forEach(visit)
            next = try? page.text("Next")
            index = max(index, response.index)
        } while next != nil && isRecursive
        return index
    }

    /// One znode, without a record if the client may not read it; nil if it does not exist.
    func listed(_ path: ByteString, withData: Bool = false) async throws -> ListedZnode? {
        var found: ListedZnode?
        do {
            try await walk(from: path.exactText, withData: withData, isRecursive: false) {
                found = $0
            }
        } catch CommandFailure.absent {
            return nil
        } catch CommandFailure.refused(403, let text, _) where text.hasPrefix("NoAuth:") {
            return ListedZnode(path: path)
        }
        return found
    }
}

extension ListedZnode {
    fileprivate init(_ json: JSONValue) throws(DecodeError) {
        let text = try json.text("Path")
        path = ByteString(text)
        guard let stat = json.value(of: "Stat") else { return }
        guard case .array(let entries)? = json.value(of: "ACL") else {
            throw DecodeError("ACL is not a list")
        }
        allowed = try json.text("Allowed")
        record = try ZnodeRecord(
            path: text,
            data: json.value(of: "Data") == nil ? nil : json.text("Data"),
            stat: Self.stat(stat),
            acl: entries.map(Self.access),
            kind: json.text("ZnodeKind"),
            ttlMilliseconds: try? json.number("TTLMilliseconds") as Int64
        )
    }

    private static func access(_ json: JSONValue) throws(DecodeError) -> ZnodeAccess {
        try ZnodeAccess(
            scheme: json.text("Scheme"),
            id: json.text("ID"),
            permissions: json.text("Permissions")
        )
    }

    private static func stat(_ json: JSONValue) throws(DecodeError) -> ZnodeStat {
        try ZnodeStat(
            createIndex: json.number("CreateIndex"),
            modifyIndex: json.number("ModifyIndex"),
            childrenIndex: json.number("ChildrenIndex"),
            createTime: json.text("CreateTime"),
            modifyTime: json.text("ModifyTime"),
            version: json.number("Version"),
            childrenVersion: json.number("ChildrenVersion"),
            aclVersion: json.number("ACLVersion"),
            ephemeralOwner: try? json.text("EphemeralOwner"),
            size: json.number("Size"),
            children: json.number("Children")
        )
    }
}

extension JSONValue {
    fileprivate func text(_ name: String) throws(DecodeError) -> String {
        guard case .string(let text)? = value(of: name) else { throw DecodeError("not a string") }
        return text.exactText
    }

    fileprivate func number<Number: FixedWidthInteger>(_ name: String) throws(DecodeError) -> Number
    {
        guard case .number(let digits)? = value(of: name), let number = Number(digits) else {
            throw DecodeError("not an integer")
        }
        return number
    }
}

// Paths are compared as bytes, since Swift's strings take two spellings of an accent for the same.
extension ByteString {
    private static let slash = UInt8(ascii: "/")

    /// Unlike `text`, it keeps a long run of combining marks.
    var exactText: String { String(decoding: bytes, as: UTF8.self) }

    var znodeParent: ByteString {
        ByteString(Array(bytes[..<Swift.max(1, bytes.lastIndex(of: Self.slash) ?? 0)]))
    }

    /// What follows the last slash.
    var znodeName: ByteString {
        ByteString(Array(bytes[((bytes.lastIndex(of: Self.slash) ?? -1) + 1)...]))
    }

    var znodeDepth: Int { self == "/" ? 0 : bytes.count { $0 == Self.slash } }

    func isInSubtree(_ root: ByteString) -> Bool {
        root == "/" || self == root
            || bytes.starts(with: root.bytes) && bytes[root.bytes.count] == Self.slash
    }

    /// The path after a subtree that contains it has moved.
    func moved(from old: ByteString, to new: ByteString) -> ByteString {
        if self == old { return new }
        let rest = bytes.dropFirst(old == "/" ? 0 : old.bytes.count)
        return ByteString((new == "/" ? [] : new.bytes) + rest)
    }
}
