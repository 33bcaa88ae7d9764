import ConsulConfiguration
import Platform
import Settings
import TextFormats

/// The configuration file: one JSON object of settings by name, in UTF-8 or UTF-16, with or without
/// a byte-order mark. Errors name line and column.
struct SettingsFile {
    let path: String
    /// The file's values as text.
    private(set) var values: [Setting: String] = [:]
    /// Services, checks, watches and config entries.
    private(set) var definitions: [(key: DefinitionKey, value: SourceValue)] = []

    init(at path: String) throws(ConfigurationError) {
        self.path = path
        let bytesMax = ConfigurationLimits.settingsFileBytesMax
        let found: [UInt8]?
        do throws(DiskError) {
            found = try FileSystem.contents(path, bytesMax: bytesMax + 1)
        } catch { throw .file(path: path, reason: "cannot be read: \(error)") }
        guard let bytes = found else { throw .file(path: path, reason: "no such file") }
        guard bytes.count <= bytesMax else {
            throw .file(path: path, reason: "larger than \(bytesMax) bytes")
        }
        guard let text = FileText.decode(bytes) else {
            throw .file(path: path, reason: "not UTF-8 text; save it as UTF-8")
        }
        let file: SourceValue
        let withRepeats: SourceValue
        do throws(TextError) {
            file = try JSONFileParser.parse(text)
            withRepeats = try JSONFileParser.parse(text, asHCL: true)
        } catch { throw .file(path: path, reason: "\(error)") }
        try refuseRepeats(in: withRepeats)
        guard case .block(let members) = file.content else { return }
        for member in members {
            if let key = DefinitionKey(rawValue: member.name) {
                definitions.append((key, member.value))
                continue
            }
            guard let setting = Setting.named(member.name) else {
                let location = "\(path), line \(member.position.line)"
                if let key = DefinitionKey(spelledAsInConsul: member.name) {
                    let reason =
                        "\"\(member.name)\" is Consul's key; here it is the list \"\(key)\""
                    throw .file(path: location, reason: reason)
                }
                throw .unknown(member.name, location: location)
            }
            values[setting] = try Self.value(of: member, path: path)
        }
    }

    /// Refuses a name with two values. The error shows neither, since they may be secrets.
    private func refuseRepeats(in file: SourceValue) throws(ConfigurationError) {
        guard case .block(let members) = file.content else { return }
        let last = Dictionary(members.map { ($0.name, $0) }) { _, later in later }
        for member in members {
            guard let winner = last[member.name], winner.value.content != member.value.content
            else { continue }
            throw .file(
                path: "\(path), line \(member.position.line)",
                reason: "\"\(member.name)\" is set again in line \(winner.position.line); keep one"
            )
        }
    }

    /// A member's value as text; nil for null, which leaves the default.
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
