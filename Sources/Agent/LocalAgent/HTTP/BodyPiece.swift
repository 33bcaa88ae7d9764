import HTTP
import NIOCore

/// Bytes of a body as they came, so that they can be passed on.
struct BodyPiece: Equatable {
    var bytes: ByteBuffer
    /// False for the lines around chunks.
    var isContent: Bool
}

extension BodyReader {
    /// Takes the next piece out of `buffer`; nil: the body has ended, or more must arrive.
    mutating func readPiece(from buffer: inout ByteBuffer) throws(AgentError) -> BodyPiece? {
        let piece: Piece?
        do throws(ChunkError) { piece = try next(buffer.readableBytesSpan) } catch {
            throw .malformed(error.text)
        }
        guard let piece, let bytes = buffer.readSlice(length: piece.byteCount) else { return nil }
        return BodyPiece(bytes: bytes, isContent: piece.isContent)
    }
}
