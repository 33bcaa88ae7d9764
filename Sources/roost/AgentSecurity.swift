import ConsulConfiguration
import LocalAgent
import RoostServer
import Settings
import TransportSecurity

extension ServerSecurity {
    /// TLS as the client commands set it, or with the certificate of the settings; nil: none.
    static func make(
        for common: ServerConfiguration,
        options: ClientSecurity.Settings
    ) throws(AgentError) -> ServerSecurity? {
        let files = common.security.files
        let given = common.consul?.agent.authority ?? ""
        let ownAuthority = given.isEmpty ? files?.authority : given
        let isMeant =
            files != nil || ownAuthority != nil || options.authority != nil
            || options.certificate != nil
            || options.prefersTLS || common.settings.text(.servers).contains("https://")
        guard isMeant else { return nil }
        var found = try ServerSecurity(
            authority: options.authority ?? ownAuthority,
            certificate: options.certificate ?? files?.certificate,
            key: options.key ?? files?.key,
            serverName: options.serverName,
            verifies: options.verifies
        )
        found.roleName = common.consul?.agent.serverName
        return found
    }
}
