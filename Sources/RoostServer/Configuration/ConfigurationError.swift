import ConsulConfiguration

/// An invalid setting or configuration file.
package enum ConfigurationError: Error, CustomStringConvertible, Sendable {
    /// The source is added when all settings are read.
    case value(Setting, String, wanted: String, source: ResolvedSettings.Source = .standard)
    case unknown(String, location: String)
    case file(path: String, reason: String)

    package var description: String {
        switch self {
        case .value(let setting, let value, let wanted, let source):
            let shown = setting.isSecret ? "(secret)" : "\"\(value)\""
            return switch source {
            case .flag: "\(setting.flag) is \(shown); expected \(wanted)"
            case .environment: "\(setting.variable) is \(shown); expected \(wanted)"
            case .file(let path): "\(path): \"\(setting.rawValue)\" is \(shown); expected \(wanted)"
            case .consul(let key, let place): "\(place): \(key) is \(shown); expected \(wanted)"
            case .standard:
                "\(setting.flag) (\(setting.variable), \"\(setting.rawValue)\" in the file) "
                    + (value.isEmpty ? "is not set" : "is \(shown)") + "; expected \(wanted)"
            }
        case .unknown(let name, let location):
            let advice = NearestSetting.name(like: name, of: \.rawValue).map {
                "did you mean \"\($0)\"?"
            }
            return
                "\(location): unknown setting \"\(name)\"; \(advice ?? "see roost server --help")"
        case .file(let path, let reason): return "\(path): \(reason)"
        }
    }

    init(_ error: SourceError) {
        switch error {
        case .usage(let text): self = .file(path: "command line", reason: text)
        case .invalid(let place, let reason): self = .file(path: place, reason: reason)
        }
    }

    /// With the source of the value.
    func withSource(in settings: ResolvedSettings) -> ConfigurationError {
        guard case .value(let setting, let value, let wanted, _) = self,
            let source = settings.entry(setting)?.source
        else { return self }
        return .value(setting, value, wanted: wanted, source: source)
    }
}
