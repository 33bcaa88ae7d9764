package import RaftStore

/// Why a node cannot take its place in a cluster.
package enum ClusterError: Error {
    case storage(StoreError)
    /// The peer port cannot be opened.
    case listen(host: String, port: Int, reason: String)
    case joinRefused(reason: String)
}
