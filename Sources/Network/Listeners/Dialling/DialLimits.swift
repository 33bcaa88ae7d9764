/// Limits and timings of the connections that Roost opens.
package enum DialLimits {
    /// Timeout of a name's lookup: glibc tries a silent name server for 10 s before the next.
    package static let lookupMilliseconds: Int64 = 12_000
    /// After this time, a name's last addresses are used while its lookup goes on.
    package static let knownLookupMilliseconds: Int64 = 250
    /// Age at which a name is looked up again, and how many names are remembered.
    package static let lookupAgeMilliseconds: Int64 = 500
    package static let hostNamesMax = 1_024
    /// The most names that an agent or a command looks up at once.
    static let lookupsMax = 16
    package static let keepAliveSeconds = 5
    /// How long a command or a login waits for a machine that acknowledges nothing.
    package static let unacknowledgedMilliseconds = 60_000
    /// The first size fits every tunnel that can carry IPv6; the second is IPv4's minimum.
    static let smallSegmentBytes = 1_024
    static let smallestSegmentBytes = 536
    static let timeoutsBeforeSmallestSegments = 2
    /// How long after a timeout new connections use small segments.
    static let smallSegmentsSeconds: Int64 = 3_600
}
