import ConsulProtocol
import LogCommands

/// Delays a change of status until enough runs in a row agree, as Consul's StatusHandler does.
struct StatusThresholds {
    private let successesBeforePassing: Int
    private let failuresBeforeWarning: Int
    private let failuresBeforeCritical: Int
    /// Runs in a row. They begin at their thresholds, which may be the largest number.
    private var successes: Int
    private var failures: Int

    /// The first run counts as the last one that is needed, so that its status is known at once.
    init(_ probe: CheckProbe) {
        successesBeforePassing = probe.successesBeforePassing
        failuresBeforeCritical = probe.failuresBeforeCritical
        failuresBeforeWarning =
            probe.failuresBeforeWarning == 0
            ? probe.failuresBeforeCritical : probe.failuresBeforeWarning
        successes = successesBeforePassing
        failures = failuresBeforeCritical
    }

    /// The check's status after a run; nil: it keeps the old one. A warning counts as a success.
    mutating func status(after run: CheckStatus) -> CheckStatus? {
        if run == .critical {
            if failures < .max { failures += 1 }
            successes = 0
            if failures >= failuresBeforeCritical { return .critical }
            return failures >= failuresBeforeWarning ? .warning : nil
        }
        if successes < .max { successes += 1 }
        failures = 0
        return successes >= successesBeforePassing ? run : nil
    }
}
