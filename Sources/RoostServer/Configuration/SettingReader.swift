import Foundation

/// Reads and checks settings. A value of the wrong type is an error; the default does not replace
/// it.
struct SettingReader {
    struct Given {
        let text: String
        let source: ResolvedSettings.Source
    }

    private let given: [Setting: Given]
    private let resolved: ResolvedSettings

    /// - Parameter layers: the first one that has a setting wins.
    init(_ layers: [[Setting: Given]], _ resolved: ResolvedSettings) {
        given = layers.reversed().reduce(into: [:]) { all, layer in
            all.merge(layer) { _, higher in higher }
        }
        self.resolved = resolved
    }

    static func layer(
        _ values: [Setting: String],
        from source: ResolvedSettings.Source
    ) -> [Setting: Given] {
        values.mapValues { Given(text: $0, source: source) }
    }

    func text(_ setting: Setting) -> String {
        let found = given[setting]
        let text = found?.text ?? setting.standard.description
        resolved.record(text, of: setting, from: found?.source ?? .standard)
        return text
    }

    /// Nil for -1, which turns a port off as in Consul.
    func port(_ setting: Setting) throws(ConfigurationError) -> Int? {
        let port = try number(setting, in: -1...65_535)
        return port < 0 ? nil : port
    }

    func number(
        _ setting: Setting,
        in range: ClosedRange<Int>
    ) throws(ConfigurationError) -> Int {
        resolved.record(range, of: setting)
        let text = text(setting)
        let spaceless = text.trimmingCharacters(in: .whitespacesAndNewlines)
        guard let number = Int(spaceless), range.contains(number) else {
            throw .value(setting, text, wanted: "\(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }
}
