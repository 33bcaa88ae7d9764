import ConsulConfiguration

/// Finds the setting that a mistyped name may mean.
enum NearestSetting {
    /// Nil if more than half of the name would have to change.
    static func name(like name: String, of spelling: (Setting) -> String) -> String? {
        let prefix = "ROOST_"
        let spellings = Setting.allCases.map(spelling)
        guard name.hasPrefix(prefix) else { return NearestName.find(name, in: spellings) }
        // What all variables have in common makes none of them similar.
        let names = spellings.map { String($0.dropFirst(prefix.count)) }
        return NearestName.find(String(name.dropFirst(prefix.count)), in: names).map { prefix + $0 }
    }
}
