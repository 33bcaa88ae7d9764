/// The descriptors that clients must leave, for a port that clients share with peers.
package enum DescriptorReserve {
    /// Whether one more client may have a descriptor.
    package static func hasRoom() -> Bool { AcceptPause.isAboveReserve() }
}
