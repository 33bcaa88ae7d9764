package import Settings

extension CheckRunnerSettings {
    package init(_ settings: ResolvedSettings) {
        self.init()
        scripts = ScriptPolicy(
            enablesAll: settings.bool(.enableScriptChecks),
            enablesLocal: settings.bool(.enableLocalScriptChecks)
        )
        updateOutputAfterMilliseconds = Int64(settings.number(.checkUpdateMilliseconds))
    }
}
