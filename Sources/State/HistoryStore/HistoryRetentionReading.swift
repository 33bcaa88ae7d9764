import Platform
package import Settings

extension HistoryRetention {
    package init(_ settings: ResolvedSettings) {
        self.init(
            seconds: settings.number(.historySeconds),
            bytes: settings.number(.historyMegabytes) << 20,
            openFilesMax: SystemIdentity.openFilesMax() ?? .max
        )
    }
}
