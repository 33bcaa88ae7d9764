/// Finds the name that a mistyped one may mean.
package enum NearestName {
    /// Returns the closest name, or nil if more than half of the name would have to change.
    package static func find(_ name: String, in names: [String]) -> String? {
        let wanted = letters(name)
        let distances = names.map { (name: $0, distance: distance(wanted, letters($0))) }
        guard let nearest = distances.min(by: { $0.distance < $1.distance }),
            nearest.distance * 2 <= wanted.count
        else { return nil }
        return nearest.name
    }

    /// Whether the names are at most so many edits apart. Two edits can turn PORT into CERT.
    package static func isSlip(_ name: String, of meant: String, editsMax: Int = 1) -> Bool {
        distance(letters(name), letters(meant)) <= editsMax
    }

    /// Makes `--http-port`, `http_port` and `HTTPPort` equal.
    private static func letters(_ name: String) -> [UInt8] {
        name.lowercased().utf8.prefix(64).filter { !"_-".utf8.contains($0) }
    }

    /// The edit distance: the number of letters to insert, delete, replace or swap with their
    /// neighbour.
    private static func distance(_ left: [UInt8], _ right: [UInt8]) -> Int {
        var beforeLast: [Int] = []
        var last = Array(0...right.count)
        for (row, letter) in left.enumerated() {
            var current = [row + 1]
            for (column, other) in right.enumerated() {
                var least = min(last[column + 1] + 1, current[column] + 1)
                least = min(least, last[column] + (letter == other ? 0 : 1))
                if row > 0, column > 0, letter == right[column - 1], left[row - 1] == other {
                    least = min(least, beforeLast[column - 1] + 1)
                }
                current.append(least)
            }
            (beforeLast, last) = (last, current)
        }
        return last[right.count]
    }
}
