import Bytes
import HTTP

/// Bodies of requests and responses: however they are split, the result is the same.
///
/// The first byte selects the framing: 0 is chunked, 1 ends with the connection, and the others are
/// a length plus 2.
package enum HTTPBodyEntry {
    private struct Outcome: Equatable {
        var content: [UInt8] = []
        /// Offset after the body's last byte.
        var end: Int?
        var error: ChunkError?
    }

    package static func run(_ input: [UInt8]) {
        guard let choice = input.first else { return }
        let framing: BodyReader.Framing =
            choice == 0 ? .chunked : choice == 1 ? .untilClose : .length(Int(choice) - 2)
        let body = Array(input.dropFirst())
        let whole = read(body, framing: framing, bytesPerCall: body.count)
        for bytesPerCall in [1, 2, 7] {
            let split = read(body, framing: framing, bytesPerCall: bytesPerCall)
            precondition(split == whole, "\(split) by \(bytesPerCall), \(whole) as a whole")
        }
    }

    private static func read(
        _ body: [UInt8],
        framing: BodyReader.Framing,
        bytesPerCall: Int
    ) -> Outcome {
        // Low enough for short inputs to reach them.
        var reader = BodyReader(framing, lineBytesMax: 32, trailerBytesMax: 64)
        var outcome = Outcome()
        var offset = 0
        do throws(ChunkError) {
            while true {
                let end = min(offset + bytesPerCall, body.count)
                guard let piece = try reader.next(body.rawSpan.extracting(offset..<end)) else {
                    break
                }
                precondition((1...(end - offset)).contains(piece.byteCount), "\(piece)")
                if piece.isContent { outcome.content += body[offset..<(offset + piece.byteCount)] }
                offset += piece.byteCount
            }
            precondition(reader.isEnded || offset == body.count, "stopped at \(offset)")
            if reader.isEnded { outcome.end = offset }
        } catch { outcome.error = error }
        return outcome
    }
}
