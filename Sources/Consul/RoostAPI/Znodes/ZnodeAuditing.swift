import Bytes
import ConsulProtocol
import ConsulServer
import HTTP
import LogCommands
import ZooKeeperProtocol

extension RequestAudit {
    /// Adds the fields that ZooKeeper requests have in the audit log: znode, identities and ACL.
    func describeZnode(of request: Request, settings: ZnodeSettings, on loop: ConsulLoop) {
        let isOfZnodes = request.endpoint.subject == .znodes
        guard isOfZnodes || !request.znodeAuth.isEmpty || request.certificate != nil else { return }
        identities = (try? ZnodeClient.authenticate(request, settings: settings))?.names ?? []
        guard isOfZnodes else { return }
        // Strip a "?token=" that a script appended to the query, so that no secret is logged.
        let path = Array(request.parameters.first("path").utf8)
        let mark = Array("?token=".utf8)
        let end = path.indices.first { path[$0...].starts(with: mark) } ?? path.count
        if end > 0 { object = ByteString(Array(path[..<end])) }
        if request.method == .put, request.endpoint.name == .roost(.subtree),
            let write = try? SubtreeWrite(request, settings: settings, on: loop)
        {
            details["znodes"] = "\(write.count)"
            if write.isDryRun { details["dry-run"] = "true" }
            let lists = write.lists.prefix(ConsulLimits.auditedListsMax).map(\.auditedText)
            if !lists.isEmpty { details["acl"] = lists.joined(separator: " ") }
        }
        guard request.method == .post || request.setsAccessList,
            let acl = (try? ZnodeWrite(request, settings: settings, on: loop))?.acl,
            acl != [.open] || request.setsAccessList
        else { return }
        details["acl"] = acl.auditedText
    }
}
