/// A branch or leaf page of LMDB 0.9, in the map or in the memory of a write transaction. Numbers
/// are little-endian.
///
///     page  number 8 | unused 2 | flags 2 | start of free space 2 | its end 2 | node's offset 2...
///     leaf's node    value's length 4 | flags 2 | key's length 2 | key | value or its page 8
///     branch's node  child's page 6             | key's length 2 | key
@safe
struct TreePage {
    static let headerBytes = 16
    private static let nodeHeaderBytes = 8
    private static let offsetBytes = 2
    private static let pageNumberBytes = 8
    private static let leafFlag = 2
    /// A leaf's node has this flag if its value is in pages of its own.
    private static let overflowFlag = 1
    /// No version of LMDB divides a page with fewer nodes by their count.
    private static let countedNodesMin = 20

    private let start: UnsafeMutableRawPointer

    init(at start: UnsafeMutableRawPointer) { unsafe self.start = start }

    var number: Int { unsafe start.load(as: Int.self) }
    var nodeCount: Int { (field(at: 12) - Self.headerBytes) / Self.offsetBytes }
    var freeBytes: Int { field(at: 14) - field(at: 12) }
    private var isLeaf: Bool { field(at: 10) & Self.leafFlag != 0 }

    /// The address of page 0, if this page is in the map.
    func mapStart(pageBytes: Int) -> UnsafeMutableRawPointer { unsafe start - number * pageBytes }

    /// The bytes that a node takes in its page, given the length of its key and what follows it.
    static func nodeBytes(contentBytes: Int) -> Int {
        (nodeHeaderBytes + offsetBytes + contentBytes + 1) & ~1
    }

    /// The bytes that a row takes in its leaf. LMDB moves the value out unless two such rows fit.
    static func nodeBytes(keyBytes: Int, valueBytes: Int, pageBytes: Int) -> Int {
        let whole = nodeBytes(contentBytes: keyBytes + valueBytes)
        guard 2 * whole > pageBytes - headerBytes else { return whole }
        return nodeBytes(contentBytes: keyBytes + pageNumberBytes)
    }

    /// Whether the page would lack room for a node of that size even after it has lost the first or
    /// the last half of its nodes.
    func isLopsided(forNodeOf bytes: Int) -> Bool {
        let (count, missing) = (nodeCount, bytes - freeBytes)
        guard count >= Self.countedNodesMin, count / 2 * Self.nodeBytes(contentBytes: 0) < missing
        else { return false }
        return nodes(0..<count / 2, takeLessThan: missing)
            || nodes((count - count / 2)..<count, takeLessThan: missing)
    }

    private func nodes(_ indices: Range<Int>, takeLessThan limit: Int) -> Bool {
        var total = 0
        for index in indices {
            let node = offset(ofNode: index)
            var contentBytes = field(at: node + 6)
            if isLeaf {
                let overflows = field(at: node + 4) & Self.overflowFlag != 0
                contentBytes += overflows ? Self.pageNumberBytes : field(at: node)
            }
            total += Self.nodeBytes(contentBytes: contentBytes)
            if total >= limit { return false }
        }
        return true
    }

    func key(ofNode index: Int) -> [UInt8] {
        let node = offset(ofNode: index)
        let key = unsafe start + node + Self.nodeHeaderBytes
        return unsafe Array(UnsafeRawBufferPointer(start: key, count: field(at: node + 6)))
    }

    func child(ofNode index: Int) -> Int {
        let node = offset(ofNode: index)
        return field(at: node) | field(at: node + 2) << 16 | field(at: node + 4) << 32
    }

    /// The page must be one that the transaction has changed already.
    func setChild(_ page: Int, ofNode index: Int) {
        let node = offset(ofNode: index)
        for part in 0..<3 {
            let bits = UInt16(truncatingIfNeeded: page >> (16 * part))
            unsafe start.storeBytes(of: bits, toByteOffset: node + 2 * part, as: UInt16.self)
        }
    }

    private func offset(ofNode index: Int) -> Int {
        field(at: Self.headerBytes + index * Self.offsetBytes)
    }

    private func field(at offset: Int) -> Int {
        Int(unsafe start.loadUnaligned(fromByteOffset: offset, as: UInt16.self))
    }
}
