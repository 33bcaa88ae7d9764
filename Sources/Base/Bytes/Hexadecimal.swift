/// Lower-case hexadecimal text of bytes and integers.
public enum Hexadecimal {
    public static func text(_ bytes: [UInt8]) -> String {
        String(decoding: digits(bytes), as: UTF8.self)
    }

    /// The same as ASCII characters.
    public static func digits(_ bytes: [UInt8]) -> [UInt8] {
        var digits = [UInt8](repeating: 0, count: bytes.count * 2)
        for (place, byte) in bytes.enumerated() {
            (digits[2 * place], digits[2 * place + 1]) = (digit(byte >> 4), digit(byte & 15))
        }
        return digits
    }

    /// The value as sixteen digits, with leading zeros.
    public static func text(_ value: UInt64) -> String {
        let digits = String(value, radix: 16)
        return String(repeating: "0", count: 16 - digits.count) + digits
    }

    private static func digit(_ nibble: UInt8) -> UInt8 { nibble < 10 ? 48 + nibble : 87 + nibble }
}
