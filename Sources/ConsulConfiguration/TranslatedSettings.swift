package import Settings

/// Consul's configuration as settings of Roost.
package struct TranslatedSettings: Sendable {
    package var values: [Setting: GivenValue] = [:]
    package var definitions = ConsulDefinitions()
    /// Files of the directories with other extensions.
    package var skippedFiles: [String] = []
    private var absent: [(key: String, reason: String)] = []

    package init() {}

    /// Records a key that has no effect here.
    mutating func ignore(_ key: String, because reason: String) {
        absent.append((key, reason))
    }

    /// All that is ignored, with the reasons.
    package var warnings: [String] {
        var warnings = skippedFiles.map { "ignored \($0): its extension is not .hcl or .json" }
        var groups: [(reason: String, keys: [String])] = []
        for (key, reason) in absent {
            if let index = groups.firstIndex(where: { $0.reason == reason }) {
                groups[index].keys.append(key)
            } else {
                groups.append((reason, [key]))
            }
        }
        if !groups.isEmpty {
            let parts = groups.map { "\($0.keys.joined(separator: ", ")) (\($0.reason))" }
            warnings.append("ignored Consul settings: " + parts.joined(separator: "; "))
        }
        return warnings + definitions.warnings
    }
}
