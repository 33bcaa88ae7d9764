package import ConsulConfiguration
import Foundation
package import Settings

/// Consul's own configuration, as far as it is more than settings.
package struct ConsulSource: Sendable {
    private let flags: ConsulFlags
    private let settings: TranslatedSettings
    /// By the key `server` or `-dev`; nil if neither is given.
    package let statedRole: Role?
    /// Whether the files' checks may be commands.
    package var allowsScripts = false

    /// The services and checks that the files define, as they were at startup.
    package var definitions: ConsulDefinitions { settings.definitions }

    /// Keys without effect, and files that were skipped.
    var warnings: [String] { settings.warnings }

    static func files(_ flags: ConsulFlags) throws(ConfigurationError) -> ConsulFiles {
        do throws(SourceError) { return try ConsulFiles(flags) } catch {
            throw ConfigurationError(error)
        }
    }

    init(_ files: ConsulFiles, role: Role, hasOwnHTTPSPort: Bool) throws(ConfigurationError) {
        flags = files.flags
        statedRole = files.statedRole
        do throws(SourceError) {
            settings = try files.settings(
                for: role,
                interfaces: HostInterface.all(),
                hasOwnHTTPSPort: hasOwnHTTPSPort
            )
        } catch { throw ConfigurationError(error) }
    }

    /// The settings with their keys and places.
    var layer: [Setting: GivenValue] {
        var layer = settings.values
        if flags.isDevelopment, layer[.dataDir] == nil {
            layer[.dataDir] = GivenValue(Self.temporaryDirectory, from: .consulDefault("-dev"))
        }
        return layer
    }

    /// Where a server started with `-dev` keeps its data until it stops.
    package static let temporaryDirectory = FileManager.default.temporaryDirectory
        .appendingPathComponent("roost-dev-\(ProcessInfo.processInfo.processIdentifier)").path
}

extension ConfigurationError {
    fileprivate init(_ error: SourceError) {
        switch error {
        case .usage(let text): self = .file(path: "command line", reason: text)
        case .invalid(let place, let reason): self = .file(path: place, reason: reason)
        }
    }
}
