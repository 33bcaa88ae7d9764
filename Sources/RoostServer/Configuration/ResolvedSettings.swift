import Synchronization

/// The value, source and valid range of each setting, recorded while the configuration is read.
package final class ResolvedSettings: Sendable {
    package enum Source: Hashable, Sendable, CustomStringConvertible {
        case flag
        case environment
        case file(String)
        /// A key of Consul's configuration, and its file and line or its flag.
        case consul(key: String, place: String)
        case standard

        package var description: String {
            switch self {
            case .flag: "flag"
            case .environment: "environment"
            case .file(let path): path
            case .consul(_, let place): place
            case .standard: "default"
            }
        }
    }

    package struct Entry: Hashable, Sendable {
        package var value: Setting.Default
        package var source: Source

        package init(value: Setting.Default, source: Source) {
            self.value = value
            self.source = source
        }
    }

    private struct Contents {
        var entries: [Setting: Entry] = [:]
        var range: [Setting: ClosedRange<Int>] = [:]
    }

    private let contents = Mutex(Contents())

    package init() {}

    package func entry(_ setting: Setting) -> Entry? {
        contents.withLock { $0.entries[setting] }
    }

    /// The valid range of a number; nil for a text.
    package func range(_ setting: Setting) -> ClosedRange<Int>? {
        contents.withLock { $0.range[setting] }
    }

    func record(_ text: String, of setting: Setting, from source: Source) {
        let entry = Entry(value: setting.value(of: text), source: source)
        contents.withLock { $0.entries[setting] = entry }
    }

    func record(_ range: ClosedRange<Int>, of setting: Setting) {
        contents.withLock { $0.range[setting] = range }
    }
}

extension Setting {
    fileprivate func value(of text: String) -> Default {
        guard case .number = standard, let number = Int(text) else { return .text(text) }
        return .number(number)
    }
}

extension Setting.Default: CustomStringConvertible {
    package var description: String {
        switch self {
        case .text(let text): text
        case .number(let number): "\(number)"
        }
    }
}
