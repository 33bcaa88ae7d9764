import Bytes
import LogCommands
package import Settings

extension EnsembleSettings {
    package init(_ settings: ResolvedSettings) throws(ConfigurationError) {
        self.init()
        let id = settings.number(.serverId)
        serverID = id < 0 ? nil : Int64(id)
        isObserver = settings.bool(.observer)
        isReconfigEnabled = settings.bool(.reconfigEnabled)
        let lines = settings.text(.ensemble)
        do { servers = try EnsembleServer.list(parsing: lines) } catch {
            throw .value(.ensemble, lines, wanted: "ZooKeeper's server lines (\(error))")
        }
        guard servers.isEmpty || servers.contains(where: { $0.id == Int64(id) }) else {
            throw .value(.serverId, "\(id)", wanted: "an ID of \(Setting.ensemble.flag)")
        }
        let address = settings.text(.zookeeperAdvertise)
        guard !address.isEmpty else { return }
        guard let client = HostPort(address), EnsembleServer.isHost(client.host) else {
            throw .value(.zookeeperAdvertise, address, wanted: "HOST:PORT")
        }
        advertised = EnsembleServer.Client(host: client.host, port: UInt16(clamping: client.port))
    }
}
