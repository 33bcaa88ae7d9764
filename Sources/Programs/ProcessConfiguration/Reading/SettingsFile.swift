import ConsulConfiguration
import HCL
import Platform
import Settings

/// The configuration file: one JSON object of settings by name, in UTF-8 or UTF-16, with or without
/// a byte-order mark. Errors name line and column.
enum SettingsFile {
    /// The values as text, by setting. The last one of a repeated name wins.
    static func read(_ path: String) throws(ConfigurationError) -> [Setting: String] {
        let bytesMax = ConfigurationLimits.settingsFileBytesMax
        let found: [UInt8]?
        do throws(DiskError) {
            found = try FileSystem.contents(path, bytesMax: bytesMax + 1)
        } catch { throw .file(path: path, reason: "cannot be read: \(error)") }
        guard let bytes = found else { throw .file(path: path, reason: "no such file") }
        guard bytes.count <= bytesMax else {
            throw .file(path: path, reason: "larger than \(bytesMax) bytes")
        }
        return try parse(bytes, path: path)
    }

    static func parse(
        _ bytes: [UInt8],
        path: String
    ) throws(ConfigurationError) -> [Setting: String] {
        guard let text = FileText.decode(bytes) else {
            throw .file(path: path, reason: "not UTF-8 text; save it as UTF-8")
        }
        let file: SourceValue
        do throws(TextError) { file = try JSONFileParser.parse(text) } catch {
            throw .file(path: path, reason: "\(error)")
        }
        guard case .block(let members) = file.content else { return [:] }
        var values: [Setting: String] = [:]
        for member in members {
            guard let setting = Setting.named(member.name) else {
                let location = "\(path), line \(member.position.line)"
                throw .unknown(member.name, location: location)
            }
            values[setting] = try value(of: member, path: path)
        }
        return values
    }

    /// Nil for null, which leaves the default.
    private static func value(
        of member: SourceValue.Member,
        path: String
    ) throws(ConfigurationError) -> String? {
        switch member.value.content {
        case .null: return nil
        case .flag(let flag): return "\(flag)"
        case .number(let number): return number
        case .text(let text): return text
        case .list, .block:
            let reason = "\"\(member.name)\" must be text, a number, true or false"
            let error = TextError(position: member.value.position, reason: reason)
            throw .file(path: path, reason: "\(error)")
        }
    }
}
