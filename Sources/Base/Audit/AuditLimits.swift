/// Limits of this module.
package enum AuditLimits {
    /// A longer text is cut, and ends in "…".
    package static let textBytesMax = 4_096
    /// The bytes of the lines that wait for the disk; further ones are lost.
    package static let queuedBytesMax = 32 << 20
    /// Longer identities stand only in the line of a multi, not in those of its operations.
    package static let repeatedIdentityBytesMax = 512
}
