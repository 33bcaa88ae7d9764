/// Limits and timings of this module.
enum ConfigurationLimits {
    /// Size limit of the configuration file.
    static let settingsFileBytesMax = 1 << 20
}
