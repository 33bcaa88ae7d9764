import Bytes
import HistoryStore
import Platform

/// A file of history on a damaged disk, at a start and under its readers.
package enum HistoryFileEntry {
    private static let applied: UInt64 = 8

    package static func run(_ input: [UInt8]) {
        do {
            let directory = try FileSystem.makeTemporaryDirectory("roost-fuzz")
            let contents = withChecksums(input)
            try File("\(directory)/1.changes", .new).write(contents.rawSpan, at: 0)
            let history = History(
                directory: directory,
                owner: [],
                applied: applied,
                retention: HistoryRetention(seconds: 60, bytes: 1 << 20),
                now: 0,
                wake: {}
            )
            read(history)
            try FileSystem.removeDirectory(directory)
        } catch { preconditionFailure("the temporary directory: \(error)") }
    }

    private static func read(_ history: History) {
        for index in 0..<applied {
            if case .slice(let slice) = history.read(after: index, through: applied) {
                let isWithin = (index + 1...applied).contains(slice.through)
                precondition(slice.after == index && isWithin, "a slice that was not asked for")
            }
            if case .slice(let slice) = history.read(backFrom: index + 1) {
                precondition(slice.after <= index && slice.through == index + 1, "no progress")
            }
        }
    }

    /// Gives all that looks like a frame its checksum, which a fuzzer would never guess.
    private static func withChecksums(_ input: [UInt8]) -> [UInt8] {
        var output = ByteWriter()
        output.append(input)
        var start = 0
        while start + 40 <= input.count {
            let end = start + 40 + Int(input.rawSpan[word: start] >> 32)
            guard end <= input.count else { break }
            let head = Array(input[start..<(start + 32)])
            let seed = XXH64.hash(head, seed: XXH64.hash([]))
            let checksum = XXH64.hash(Array(input[(start + 40)..<end]), seed: seed)
            output.patch(UInt32(checksum >> 32), at: start + 32)
            output.patch(UInt32(truncatingIfNeeded: checksum), at: start + 36)
            start = end
        }
        return output.bytes
    }
}
