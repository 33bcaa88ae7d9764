package import ConsulConfiguration
import Foundation

/// Consul's own configuration, as far as it is more than settings.
package struct ConsulSource: Sendable {
    private let flags: ConsulFlags
    private let settings: TranslatedSettings

    /// The key `server`; nil if it is not set. `roost server` runs a server in both cases.
    package var isServer: Bool? { settings.isServer }
    /// What only a client agent reads.
    package var agent: AgentKeys { settings.agent }
    /// `-dev`.
    package var isDevelopment: Bool { flags.isDevelopment }
    /// The services and checks that the files define, as they were at startup.
    package var definitions: ConsulDefinitions { settings.definitions }

    /// Keys without effect, and files that were skipped.
    var warnings: [String] { settings.warnings }

    /// Reads the files.
    init(_ flags: ConsulFlags, interfaces: [HostInterface]) throws(ConfigurationError) {
        self.flags = flags
        do throws(SourceError) {
            settings = try ConsulFiles.settings(flags, interfaces: interfaces)
        } catch { throw ConfigurationError(error) }
    }

    /// Reads the files again, for a reload. Settings need a restart.
    package func reread() throws(ConfigurationError) -> ConsulDefinitions {
        do throws(SourceError) { return try ConsulFiles.definitions(flags) } catch {
            throw ConfigurationError(error)
        }
    }

    /// The settings with their keys and places.
    var layer: [Setting: SettingReader.Given] {
        var layer: [Setting: SettingReader.Given] = [:]
        for (name, value) in settings.values {
            guard let setting = Setting(rawValue: name) else { continue }
            let source = ResolvedSettings.Source.consul(key: value.key, place: value.place)
            layer[setting] = .init(text: value.text, source: source)
        }
        if isDevelopment, layer[.dataDir] == nil {
            let source = ResolvedSettings.Source.consul(key: "data_dir", place: "-dev")
            layer[.dataDir] = .init(text: Self.temporaryDirectory, source: source)
        }
        return layer
    }

    /// Where a server started with `-dev` keeps its data until it stops.
    package static let temporaryDirectory = FileManager.default.temporaryDirectory
        .appendingPathComponent("roost-dev-\(ProcessInfo.processInfo.processIdentifier)").path
}
