internal import CZlib

/// Inflates gzip (RFC 1952) with zlib, which checks each member's checksum and length. Offsets in
/// its errors are those of the compressed bytes.
@safe
package final class GzipSource: ByteSource {
    private let compressed: any ByteSource
    private let stream: UnsafeMutablePointer<z_stream>
    private var input: [UInt8] = []
    private var position = 0
    /// Compressed bytes before `input`.
    private var passedBytes = 0
    private var isAfterMember = false

    package var path: String { compressed.path }

    package init(_ compressed: any ByteSource) throws(SourceError) {
        guard let opened = unsafe czlib_open_gzip() else {
            throw SourceError(.unreadable, path: compressed.path, offset: nil, reason: "no memory")
        }
        self.compressed = compressed
        unsafe stream = opened
    }

    deinit {
        unsafe czlib_close(stream)
    }

    package func nextPiece() throws(SourceError) -> [UInt8] {
        var output = [UInt8](repeating: 0, count: StreamLimits.pieceBytes)
        while true {
            let hasInput = try refill()
            if isAfterMember {
                guard hasInput else { return [] }
                _ = unsafe inflateReset(stream)
                isAfterMember = false
            }
            let count = try inflate(into: &output)
            if count > 0 {
                output.removeLast(output.count - count)
                return output
            }
            guard hasInput || isAfterMember else { throw failure(.truncated, "gzip has no end") }
        }
    }

    private func refill() throws(SourceError) -> Bool {
        guard position == input.count else { return true }
        let next = try compressed.nextPiece()
        passedBytes += input.count
        (input, position) = (next, 0)
        return !input.isEmpty
    }

    private func inflate(into output: inout [UInt8]) throws(SourceError) -> Int {
        let code = unsafe input[position...].withUnsafeBytes { source in
            unsafe output.withUnsafeMutableBytes { target in
                unsafe czlib_inflate(
                    stream,
                    source.baseAddress,
                    UInt32(source.count),
                    target.baseAddress,
                    UInt32(target.count)
                )
            }
        }
        position = input.count - Int(unsafe stream.pointee.avail_in)
        guard [Z_OK, Z_BUF_ERROR, Z_STREAM_END].contains(code) else {
            let message = unsafe stream.pointee.msg.map { unsafe String(cString: $0) }
            throw failure(.damaged, "gzip: \(message ?? "error \(code)")")
        }
        isAfterMember = code == Z_STREAM_END
        return output.count - Int(unsafe stream.pointee.avail_out)
    }

    private func failure(_ kind: SourceError.Kind, _ reason: String) -> SourceError {
        SourceError(kind, path: path, offset: passedBytes + position, reason: reason)
    }
}
