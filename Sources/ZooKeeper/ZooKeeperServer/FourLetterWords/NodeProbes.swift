package import ZooKeeperProtocol

/// How four-letter words get the figures that the front end does not keep.
package struct NodeProbes: Sendable {
    /// Tells the files and disk space in use, for `conf`, `dirs` and `mntr`. It must not block.
    let usage: @Sendable () -> ProcessUsage
    /// Reads the counters of the node's other threads, for `mntr`. It must not block.
    let node: @Sendable () -> NodeReport

    package init(
        usage: @escaping @Sendable () -> ProcessUsage,
        node: @escaping @Sendable () -> NodeReport
    ) {
        self.usage = usage
        self.node = node
    }
}
