import Platform

/// Remembers across a restart that records were dropped before they had expired. Without it, a
/// history that was cut short looks like that of a cluster that had been idle.
///
/// The mark is a file named MILLISECONDS.cut, after the newest of those records. It is empty, so it
/// needs no room on a full disk and cannot be torn.
enum CutMark {
    private static let suffix = ".cut"

    static func time(in directory: String) throws(DiskError) -> Int64? {
        try times(in: directory).max()
    }

    /// Replaces the mark, or deletes it if the time is nil.
    static func set(_ time: Int64?, in directory: String) throws(DiskError) {
        if let time { _ = try File("\(directory)/\(time)\(suffix)", .create) }
        for old in try times(in: directory) where old != time {
            try FileSystem.remove("\(directory)/\(old)\(suffix)")
        }
    }

    private static func times(in directory: String) throws(DiskError) -> [Int64] {
        guard FileSystem.exists(directory) else { return [] }
        return try FileSystem.list(directory).filter { $0.hasSuffix(suffix) }
            .compactMap { Int64($0.dropLast(suffix.count)) }
    }
}
