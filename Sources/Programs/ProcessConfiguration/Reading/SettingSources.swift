package import ConsulConfiguration
package import Settings
package import ZooKeeperConfiguration

/// Where a process's settings come from. The files can be read again while it runs.
package struct SettingSources: Sendable {
    /// The role that the command names; nil if the settings decide.
    private let command: Role?
    private let flags: [Setting: String]
    private let file: String?
    private let consul: ConsulFlags
    let environment: [String: String]
    let variables: SettingVariables
    /// Contents to read instead of ZooKeeper's files on disk, by path; used to try out a rewrite.
    var drafts: [String: [UInt8]] = [:]

    /// - Parameters:
    ///   - flags: values from the command line, which win over the environment.
    ///   - file: path of a JSON object of settings, over which the environment wins.
    ///   - consul: Consul's own flags, which name its files. All other sources win over them.
    package init(
        command: Role?,
        flags: [Setting: String] = [:],
        file: String? = nil,
        environment: [String: String] = [:],
        consul: ConsulFlags = ConsulFlags()
    ) {
        self.command = command
        self.flags = flags
        self.file = file
        self.consul = consul
        self.environment = environment
        variables = SettingVariables(environment)
    }

    package var hasFile: Bool { file != nil }

    /// Reads the files. A source is nil if no file or flag was given that it could come from.
    package func read() throws(ConfigurationError) -> (
        settings: ResolvedSettings, source: ConsulSource?, zooCfg: ZooCfgSettings?
    ) {
        if let refusal = variables.refusal { throw refusal }
        var own = variables.values.mapValues { GivenValue($0, from: .environment) }
        for (setting, text) in flags { own[setting] = GivenValue(text, from: .flag) }
        let file = try self.file.map { path throws(ConfigurationError) in try SettingsFile(at: path)
        }
        if let file {
            let layer = file.values.mapValues { GivenValue($0, from: .file(file.path)) }
            try SettingVariables.refuseEmpty(among: own, over: layer)
            own.merge(layer) { given, _ in given }
        }
        for (setting, given) in own where setting.isAddress && given.text.contains("{{") {
            own[setting]?.text = try Self.expand(given, of: setting)
        }
        let files = try ConsulSource.files(consul, beside: file)
        // The entry script of Consul's image writes this variable to a file, and passes that file's
        // directory.
        if let text = environment["CONSUL_LOCAL_CONFIG"], !files.hasRead(text) {
            let reason = "is not read; put it in a file for -config-file, or unset it"
            throw .file(path: "CONSUL_LOCAL_CONFIG", reason: reason)
        }
        let role = try RoleChoice(command: command, own: own, files: consul.isEmpty ? nil : files)
            .role()
        let zooCfg =
            role == .server
            ? try ZooCfgSettings.read(own: own, environment: environment, drafts: drafts) : nil
        guard zooCfg == nil || consul.isEmpty else {
            let reason =
                "cannot be combined with Consul's flags and files; set those in Roost's way"
            throw .file(path: Setting.zooCfg.flag, reason: reason)
        }
        let source = try ConsulSource(files, role: role, own: own)
        let translated = zooCfg?.layer ?? source.layer
        try SettingVariables.refuseEmpty(among: own, over: translated)
        let settings = try ResolvedSettings(layers: [own, translated], role: role)
        if role == .server, settings.bool(.throwaway),
            settings.text(.dataDir) != ConsulSource.temporaryDirectory
        {
            let reason = "needs -dev, and no \(Setting.dataDir.flag) or \(Setting.dataDir.variable)"
            throw .file(path: Setting.throwaway.flag, reason: reason)
        }
        if role == .server, zooCfg == nil {
            try StrayFlags.refuse(beside: settings, on: ZooKeeperHost(environment: environment))
        }
        return (settings, consul.isEmpty && file == nil ? nil : source, zooCfg)
    }

    /// Expands an address template. Roost's own settings accept templates too, because Consul's
    /// users pass them to `--bind`, which Consul reads as `-bind`.
    private static func expand(
        _ given: GivenValue,
        of setting: Setting
    ) throws(ConfigurationError) -> String {
        var wanted = "a template that gives an address of this host"
        do throws(TemplateError) {
            let text = try AddressTemplate.expand(given.text, interfaces: HostInterface.all())
            let addresses = text.split(whereSeparator: \.isWhitespace)
            if !addresses.isEmpty { return addresses.joined(separator: ",") }
        } catch { wanted = "a valid template: \(error)" }
        wanted += HostInterface.warnings.map { "; \($0)" }.joined()
        throw .value(setting, given.text, wanted: wanted, source: given.source)
    }
}
