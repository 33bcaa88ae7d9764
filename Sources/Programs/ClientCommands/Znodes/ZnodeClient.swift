import Bytes
import Foundation
import RoostClient

/// Reads and writes znodes over HTTP.
struct ZnodeClient {
    let client: ConsulClient

    func get(_ path: String) async throws -> ZnodeRecord {
        try await record(from: .readZnode(path), for: path).znode
    }

    /// Sends a request that returns a znode. The index is that of the state that was read.
    func record(from request: APIRequest, for path: String) async throws
        -> (znode: ZnodeRecord, index: UInt64)
    {
        let response = try await send(request, for: path)
        let znode = try ConsulClient.decode(ZnodeRecord.self, response, what: request.what)
        return (znode, response.index)
    }

    /// A znode's children, sorted by name.
    func children(of path: String) async throws -> [ZnodeChild] {
        let children: [ZnodeChild]
        do throws(CommandFailure) {
            children = try await client.items(.znodeChildren(path))
        } catch { throw Self.explained(error, of: path) }
        return children.sorted { $0.name.utf8.lexicographicallyPrecedes($1.name.utf8) }
    }

    static func unlessAbsent<Result>(_ body: () async throws -> Result) async throws -> Result? {
        do { return try await body() } catch CommandFailure.absent { return nil }
    }

    func delete(_ path: String, ifVersion: Int? = nil, ifIndex: UInt64? = nil) async throws {
        _ = try await send(.deleteZnode(path, ifVersion: ifVersion, ifIndex: ifIndex), for: path)
    }

    /// Deletes a subtree in one write, or znode by znode if the server is too old for that or the
    /// subtree too large.
    func deleteTree(_ path: String) async throws {
        var (paths, restricted) = ([String](), [String]())
        try await walk(from: path, withData: false) {
            paths.append($0.path.exactText)
            if $0.record == nil { restricted.append($0.path.exactText) }
        }
        // Reading a restricted znode throws the server's reason before anything is deleted.
        for path in restricted { _ = try await get(path) }
        do {
            _ = try await send(.deleteZnode(path, isRecursive: true), for: path)
        } catch CommandFailure.refused(400, _, _), CommandFailure.conditionNotMet {
            for child in paths.dropFirst().reversed() {
                _ = try await Self.unlessAbsent { try await delete(child) }
            }
            try await delete(path)
        }
    }

    /// The paths that `deleteTree` would delete. It throws if an access list forbids that.
    func deletablePaths(from root: String) async throws -> [String] {
        let top = ByteString(root)
        if [ZnodeContent.ownRoot, QuotaZnode.root, "/zookeeper/config"].contains(top) {
            throw CommandFailure.conditionNotMet("the servers keep \(top); it cannot be deleted")
        }
        func require(_ znode: ListedZnode) throws {
            guard znode.record != nil else { throw Self.lacks("read", at: znode.path) }
            guard znode.allowed.contains("d") else {
                throw Self.lacks("delete in", at: znode.path)
            }
        }
        var paths: [String] = []
        try await walk(from: root, withData: false) {
            try require($0)
            paths.append($0.path.exactText)
        }
        if let parent = try await listed(top.znodeParent) { try require(parent) }
        return paths
    }

    func send(_ request: APIRequest, for path: String) async throws -> APIResponse {
        do throws(CommandFailure) {
            return try await client.send(request)
        } catch { throw Self.explained(error, of: path) }
    }

    /// Turns a refusal into advice. The server's text begins with ZooKeeper's name of the error.
    private static func explained(_ failure: CommandFailure, of path: String) -> CommandFailure {
        guard case .refused(let status, let text, let what) = failure else { return failure }
        switch text.prefix(while: { $0 != ":" }) {
        case "NoNode": return .absent("znode \(path)")
        case "NodeExists":
            return .conditionNotMet("znode \(path) already exists; roost znode set changes it")
        case "BadVersion":
            return .conditionNotMet("znode \(path) has another version by now; read it again")
        case "NotEmpty":
            return .conditionNotMet("znode \(path) has children; --recursive deletes them too")
        case "InvalidACL":
            return .refused(status: status, text: "\(text) (\(AccessListCheck.forms))", what: what)
        case _ where status == 404:
            let text =
                "the server has no znodes over HTTP, or not this request for them; it is Consul, "
                + "or it or its agent needs an upgrade"
            return .refused(status: status, text: text, what: what)
        default: return advised(failure)
        }
    }

    /// The error for a znode whose access list rules out a part of the work.
    static func lacks(_ action: String, at path: ByteString, or advice: String? = nil)
        -> CommandFailure
    {
        .conditionNotMet(
            "you may not \(action) znode \(path), so nothing was done; give an identity that may "
                + "by --auth-file or ROOST_ZNODE_AUTH, or a management token"
                + (advice.map { "; \($0)" } ?? "")
        )
    }

    /// Says how to give credentials, if they are what is missing.
    static func advised(_ failure: CommandFailure) -> CommandFailure {
        guard case .refused(let status, let text, let what) = failure,
            text.hasPrefix("NoAuth:") || text.hasPrefix("AuthRequired:") && text.contains("digest")
        else { return failure }
        let advice = "this command proves the identities in --auth-file or ROOST_ZNODE_AUTH"
        return .refused(status: status, text: "\(text) (\(advice))", what: what)
    }
}
