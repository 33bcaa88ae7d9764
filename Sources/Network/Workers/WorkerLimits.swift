/// Limits of a `WorkerPool`.
package struct WorkerLimits: Sendable {
    /// `WorkerPool.shared` has no more than there are processors.
    package var shortThreadsMax = 8
    package var longThreadsMax = 3
    /// Jobs that wait in one lane. Many programs may be one client, by their token or address.
    package var waitingPerClientMax = 4_096
    /// Beyond it, only a client that has no job in the lane is admitted.
    package var waitingMax = 32_768

    package init() {}
}
