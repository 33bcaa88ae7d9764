import ConsulConfiguration

/// Where a process's settings come from. The files can be read again while it runs.
struct SettingSources: Sendable {
    var flags: [Setting: String] = [:]
    var variables: [Setting: String] = [:]
    var file: String?
    var consul = ConsulFlags()

    /// Reads the files. The source is nil if nothing of Consul's own configuration was given.
    func read(
        _ resolved: ResolvedSettings
    ) throws(ConfigurationError) -> (settings: SettingReader, source: ConsulSource?) {
        var layers = [
            SettingReader.layer(flags, from: .flag),
            SettingReader.layer(variables, from: .environment),
        ]
        if let file {
            layers.append(SettingReader.layer(try SettingsFile.read(file), from: .file(file)))
        }
        guard !consul.isEmpty else { return (SettingReader(layers, resolved), nil) }
        let source = try ConsulSource(consul, interfaces: HostInterface.all())
        return (SettingReader(layers + [source.layer], resolved), source)
    }

    func peerKeys() throws(ConfigurationError) -> PeerKeySettings {
        let resolved = ResolvedSettings()
        do throws(ConfigurationError) {
            return try PeerKeySettings(reading: read(resolved).settings)
        } catch { throw error.withSource(in: resolved) }
    }
}
