package import AdminProtocol
import GoFormats
package import Settings

extension AutopilotConfiguration {
    package init(_ settings: ResolvedSettings) {
        func duration(_ setting: Setting) -> GoDuration {
            GoDuration(milliseconds: Int64(settings.number(setting)))
        }
        self.init()
        cleanupDeadServers = settings.bool(.autopilotCleanup)
        minQuorum = UInt64(settings.number(.autopilotMinQuorum))
        lastContactThreshold = duration(.autopilotContactMilliseconds)
        maxTrailingLogs = UInt64(settings.number(.autopilotTrailingEntries))
        serverStabilizationTime = duration(.autopilotStableMilliseconds)
    }
}
