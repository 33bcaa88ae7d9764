/// Random numbers that a seed repeats (SplitMix64), so that a query that is resolved again picks
/// the same instances.
struct ShuffleGenerator {
    private var state: UInt64

    init(seed: UInt64) {
        state = seed
    }

    mutating func next() -> UInt64 {
        state &+= 0x9e37_79b9_7f4a_7c15
        var bits = state
        bits = (bits ^ (bits >> 30)) &* 0xbf58_476d_1ce4_e5b9
        bits = (bits ^ (bits >> 27)) &* 0x94d0_49bb_1331_11eb
        return bits ^ (bits >> 31)
    }
}

/// Instances in random order, so that clients get different ones first (Fisher-Yates shuffle).
struct Shuffle: Sequence, IteratorProtocol {
    private var instances: [Instance]
    private var generator: ShuffleGenerator
    private var place = 0
    /// The swaps in a long list, of which most queries need too few to be worth a copy.
    private var moved: [Int: Instance] = [:]
    private let keepsOrder: Bool

    private static let copiedMax = 128

    init(_ instances: [Instance], seed: UInt64, keepsOrder: Bool = false) {
        self.instances = instances
        self.keepsOrder = keepsOrder
        generator = ShuffleGenerator(seed: seed)
    }

    mutating func next() -> Instance? {
        guard place < instances.count else { return nil }
        defer { place += 1 }
        if keepsOrder { return instances[place] }
        let left = UInt64(instances.count - place)
        let drawn = place + Int(generator.next().multipliedFullWidth(by: left).high)
        guard instances.count > Self.copiedMax else {
            if drawn != place { instances.swapAt(place, drawn) }
            return instances[place]
        }
        let displaced = moved[place] ?? instances[place]
        return moved.updateValue(displaced, forKey: drawn) ?? instances[drawn]
    }
}
