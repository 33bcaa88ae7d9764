import AgentAPI
import Audit
import Bytes
import ConsulAudit
import HTTP
import LogCommands
import NIOCore

extension RequestAudit {
    /// - Parameter own: nil for a request that a server would have answered.
    static func begin(
        _ request: ClientRequest,
        as own: AgentRequest?,
        from address: SocketAddress?,
        log: AuditLog
    ) -> RequestAudit {
        let client = ClientAddress(text: address?.ipAddress, port: address?.port)
        return RequestAudit(
            log: log,
            method: request.head.method,
            route: own?.route.path ?? "/",
            suffix: own?.suffix.bytes ?? [],
            parameters: own?.parameters ?? QueryParameters(),
            client: address?.ipAddress == nil ? "unix socket" : client.endpoint,
            body: { Array(request.content.readableBytesView) }
        )
    }
}
