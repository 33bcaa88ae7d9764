import IPAddresses

/// The argument of `sort`: keys with commas, each reversed by a minus (`default,-size`).
struct InterfaceOrder {
    enum Key: String, CaseIterable {
        case address, `default`, name, port, `private`, size, type

        /// As in Consul, addresses and sizes of different families are not ordered.
        fileprivate func puts(_ first: HostInterface, before second: HostInterface) -> Bool {
            let isSameFamily = first.isIPv4 == second.isIPv4
            return switch self {
            case .address: isSameFamily && first.block.address.bits < second.block.address.bits
            case .default: first.isDefault && !second.isDefault
            case .name: first.name.utf8.lexicographicallyPrecedes(second.name.utf8)
            case .port: false
            case .private: first.isSpecialPurpose && !second.isSpecialPurpose
            case .size: isSameFamily && first.block.prefixLength < second.block.prefixLength
            case .type: first.isIPv4 && !second.isIPv4
            }
        }
    }

    private(set) var keys: [(key: Key, isReversed: Bool)] = []

    init(ascending keys: [Key]) { self.keys = keys.map { ($0, false) } }

    init(parsing text: String) throws(EvaluationError) {
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            let word = part.lowercased().filter { !$0.isWhitespace }
            let hasSign = word.hasPrefix("+") || word.hasPrefix("-")
            guard let key = Key(rawValue: String(word.dropFirst(hasSign ? 1 : 0))) else {
                throw EvaluationError(unknown: "key", word, known: Key.allCases.map(\.rawValue))
            }
            keys.append((key, word.hasPrefix("-")))
        }
    }

    /// Interfaces that no key tells apart keep their order.
    func sorted(_ list: [HostInterface]) -> [HostInterface] {
        list.sorted { first, second in
            for (key, isReversed) in keys {
                if key.puts(first, before: second) { return !isReversed }
                if key.puts(second, before: first) { return isReversed }
            }
            return false
        }
    }
}
