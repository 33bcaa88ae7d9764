import ConsulServer
import HTTP
package import LogCommands
package import Replica
package import ZooKeeperServer

/// The AdminServer's `restore`: a snapshot of ZooKeeper replaces the cluster's znodes.
package struct ZnodeRestore: Sendable {
    private let restorer: Restorer
    private let status: SharedStatus

    package init(restorer: Restorer, status: SharedStatus) {
        self.restorer = restorer
        self.status = status
    }

    /// - Returns: the zxid of the restore.
    package func run(
        _ body: RequestBody,
        from client: ClientAddress,
        delaysLocks: Bool,
        lists: ListChoice?
    ) async throws(AdminFailure) -> UInt64 {
        let current = status.current
        if let reason = current.levelShortfall { throw AdminFailure(status: 503, reason) }
        var order = RestoreOrder(CommandHeader(client: client, level: current.level))
        (order.delaysLocks, order.lists) = (delaysLocks, lists)
        let upload = try await receive(body)
        let response: RestoreResponse = await withCheckedContinuation { continuation in
            upload.restore(order) { continuation.resume(returning: $0) }
        }
        switch response {
        case .restored(let index, _): return index ?? 0
        case .failure(let response): throw failure(response)
        }
    }

    private func receive(_ body: RequestBody) async throws(AdminFailure) -> SnapshotUpload {
        switch await restorer.beginUpload(isOfZooKeeper: true) {
        case .failure(let response): throw failure(response)
        case .open(let upload):
            while let piece = try await body.next() {
                let refusal: Response? = await withCheckedContinuation { continuation in
                    upload.append(piece) { continuation.resume(returning: $0) }
                }
                if let refusal { throw failure(refusal) }
            }
            return upload
        }
    }

    private func failure(_ response: Response) -> AdminFailure {
        AdminFailure(status: response.head.status, String(decoding: response.body, as: UTF8.self))
    }
}
