import ConsulProtocol
import GoFormats
import HCL
import LogCommands

extension ConsulDefinitions {
    /// Adds those of a block `config_entries`. An invalid one is left out with a warning: nothing
    /// here depends on it.
    mutating func addConfigEntries(_ members: [SourceValue.Member], file: String)
        throws(SourceError)
    {
        for member in members {
            guard member.name.lowercased() == "bootstrap" else {
                let reason = "invalid config key config_entries.\(member.name)"
                throw .invalid(place: "\(file):\(member.position.line)", reason: reason)
            }
            for value in member.value.elements where value.content != .null {
                do throws(DecodeError) {
                    let entry = try ConfigEntry(json: value.json)
                    if let reason = entry.validationError { throw DecodeError(reason) }
                    configEntries.append(entry.stored)
                } catch {
                    let reason = error.text.split(whereSeparator: \.isWhitespace)
                    warnings.append(
                        "\(file):\(value.position.line): config entry is left out: "
                            + reason.joined(separator: " ")
                    )
                }
            }
        }
    }
}
