/// The flags by which Consul's clients mark the keys of their locks and semaphores.
package enum LockFlags {
    package static let lock: UInt64 = 0x2ddc_cbc0_58a5_0c18
    package static let semaphore: UInt64 = 0xe0f6_9a2b_aa41_4de0
}
