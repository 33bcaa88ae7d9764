internal import Bytes
internal import LMDB
public import LogCommands

/// The changes of a batch, in log order. Those beyond `PortionLimits.changeBytes` are encoded, and
/// may be on disk. Copies share that part, so only the batch's transaction changes the list.
public struct ChangeList: RandomAccessCollection, Equatable, Sendable {
    @usableFromInline var head: [Change] = []
    private var headBytes = 0
    private var spilled: SpillList?

    public var startIndex: Int { 0 }
    public private(set) var endIndex = 0
    /// Whether only znodes and keys have changed, so that a search for other changes can be
    /// skipped.
    public private(set) var hasOnlyData = true

    /// Whether the list holds so much that nobody should keep it for long.
    public var isLarge: Bool { headBytes >= PortionLimits.changeBytes / 8 }

    @inlinable @inline(__always)
    public subscript(position: Int) -> Change {
        position < head.count ? head[position] : spilledChange(at: position)
    }

    public static func == (left: ChangeList, right: ChangeList) -> Bool {
        left.elementsEqual(right)
    }

    mutating func reserveCapacity(_ count: Int) { head.reserveCapacity(count) }

    @inline(__always)
    mutating func append(_ change: consuming Change, beside environment: Environment)
        throws(StateError)
    {
        switch change {
        case .znode, .key, .keyTree: break
        default: hasOnlyData = false
        }
        if headBytes < PortionLimits.changeBytes {
            headBytes += change.heapBytes
            head.append(change)
        } else {
            try spill(change, beside: environment)
        }
        endIndex += 1
    }

    mutating func removeAll(from position: Int) {
        endIndex = position
        if let spilled, position > head.count {
            return spilled.removeAll(from: position - head.count)
        }
        spilled = nil
        while head.count > position {
            headBytes -= head.removeLast().heapBytes
        }
    }

    @inline(never)
    private mutating func spill(_ change: Change, beside environment: Environment)
        throws(StateError)
    {
        if spilled == nil { spilled = SpillList(beside: environment) }
        try spilled?.add(change.encoded)
    }

    @usableFromInline
    func spilledChange(at position: Int) -> Change {
        guard let bytes = spilled?[position - head.count],
            let change = try? Change(decoding: bytes)
        else { preconditionFailure("the list has encoded change \(position) itself") }
        return change
    }
}
