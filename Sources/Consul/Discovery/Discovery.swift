/// Finds and orders the instances of services by more than their name, for HTTP and DNS alike.
///
/// It reads a `StateView` and never writes. It has no clock, socket or random numbers.
///
/// Map: `QueryLookup` finds a prepared query and its instances. `CoordinateTable` has the nodes'
/// coordinates, and `Vicinity` sorts by them. `ShuffleGenerator` makes an order of a seed.
package enum DiscoveryLimits {
    /// Nodes that have coordinates.
    static let coordinatesMax = 200_000
    /// A coordinate that nobody has repeated for so long is forgotten.
    static let coordinateMillisecondsMax: Int64 = 86_400_000
    /// The size at which a server ends a page of coordinates for another server.
    package static let coordinatePageBytesMax = 256 << 10
}
