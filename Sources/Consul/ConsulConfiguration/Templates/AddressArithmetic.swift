import IPAddresses

/// The arguments of `math`.
enum AddressArithmetic {
    /// Adds to the address, also beyond its network.
    case address(Int64)
    /// Counts from the network's first address and wraps around in it: -1 is the last one.
    case network(Int64)
    /// Keeps the first bits of the address.
    case mask(Int)

    init(operation: String, value: String) throws(EvaluationError) {
        switch operation.lowercased() {
        case "address": self = .address(try Self.signed(value))
        case "network": self = .network(try Self.signed(value))
        case "mask":
            guard let length = UInt8(value) else {
                throw EvaluationError("\"\(value)\" is not the length of a prefix, such as 24")
            }
            self = .mask(Int(length))
        default:
            let known = ["address", "mask", "network"]
            throw EvaluationError(unknown: "operation", operation, known: known)
        }
    }

    private static func signed(_ text: String) throws(EvaluationError) -> Int64 {
        guard text.hasPrefix("+") || text.hasPrefix("-"), let number = Int64(text) else {
            throw EvaluationError("\"\(text)\" is not an integer with a sign, such as +1")
        }
        return number
    }

    func applied(to block: IPNetwork) throws(EvaluationError) -> IPNetwork {
        switch self {
        case .address(let distance):
            return block.with(bits: block.address.bits &+ UInt128(truncatingIfNeeded: distance))
        case .network(let distance):
            let host = UInt128(truncatingIfNeeded: distance) & block.hostMask
            return block.with(bits: block.firstBits | host)
        case .mask(let length):
            guard length <= block.address.bitWidth else {
                throw EvaluationError("\(block.address.text) has fewer than \(length) bits")
            }
            return block.with(bits: block.with(prefixLength: length).firstBits)
                .with(prefixLength: min(length, block.prefixLength))
        }
    }
}
