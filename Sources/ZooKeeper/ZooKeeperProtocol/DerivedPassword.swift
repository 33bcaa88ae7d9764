package import LogCommands

extension SessionID {
    /// The password that ZooKeeper gives this session, and stores nowhere
    /// (`ZooKeeperServer.generatePasswd`): 16 bytes of `java.util.Random`, seeded with the ID and a
    /// constant. Anybody who knows the ID can compute it.
    package var derivedPassword: [UInt8] {
        let multiplier: UInt64 = 0x5_deec_e66d
        var seed = UInt64(bitPattern: value) ^ 0xb341_5c00 ^ multiplier
        var password: [UInt8] = []
        password.reserveCapacity(16)
        for _ in 0..<4 {
            // Java keeps 48 bits, and returns the upper 32; higher ones never affect these.
            seed = seed &* multiplier &+ 0xb
            for shift in stride(from: 16, to: 48, by: 8) {
                password.append(UInt8(truncatingIfNeeded: seed >> UInt64(shift)))
            }
        }
        return password
    }
}
