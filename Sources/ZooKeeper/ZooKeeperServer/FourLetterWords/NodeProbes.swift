package import ZooKeeperProtocol

/// How four-letter words get the figures that the front end does not keep.
package struct NodeProbes: Sendable {
    /// For `conf`, `dirs` and `mntr`: memory, files and disk space in use.
    let usage: @Sendable () -> ProcessUsage
    /// For `mntr`: counters of the node's other threads. Must not block.
    let node: @Sendable () -> NodeReport

    package init(
        usage: @escaping @Sendable () -> ProcessUsage,
        node: @escaping @Sendable () -> NodeReport
    ) {
        self.usage = usage
        self.node = node
    }
}
