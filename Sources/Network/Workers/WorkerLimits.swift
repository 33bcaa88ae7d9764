/// Limits of a `WorkerPool`.
package struct WorkerLimits: Sendable {
    /// The threads for short jobs. `WorkerPool.shared` lowers this to the number of processors.
    package var shortThreadsMax = 8
    package var longThreadsMax = 3
    /// The most jobs of one client that wait in one lane. Many programs may be one client, by their
    /// token or address.
    package var waitingPerClientMax = 4_096
    /// Beyond this many waiting jobs, only a client that has no job in the lane is admitted.
    package var waitingMax = 32_768

    package init() {}
}
