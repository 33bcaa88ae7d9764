import Bytes
import ConsulProtocol
import HTTP
import NIOCore

/// A part of a request.
enum RequestPart {
    case head(RequestHead)
    case body(ByteBuffer)
    case end
    /// What came after the parts before this one is no request. Always the last part.
    case malformed(MalformedRequest)
}

/// How the client's bytes fail to be a request. A part, not an error of the pipeline, so that it
/// waits for the responses to earlier requests.
enum MalformedRequest {
    case head(RequestHeadError)
    case body(ChunkError)
}

/// Decodes requests.
///
/// NIOHTTP1's decoder stops for good at a request that offers another protocol (`Upgrade`), as the
/// first one of Java's HTTP client does, and accepts no line that ends in LF alone.
final class RequestDecoder: ByteToMessageDecoder {
    typealias InboundOut = RequestPart

    private enum State {
        case head
        case body
        /// After a malformed request; all that follows is dropped.
        case failed
    }

    private var state = State.head
    /// Bytes of the buffer that contain no end of a head.
    private var scanned = 0
    /// Length of the head's first line; 0: incomplete.
    private var requestLineBytes = 0
    private var bodyReader: BodyReader

    init(_ limits: ConsulLimits) {
        bodyReader = BodyReader(.length(0))
    }

    func decode(
        context: ChannelHandlerContext,
        buffer: inout ByteBuffer
    ) throws -> DecodingState {
        do {
            return try decodePart(in: &buffer, context: context)
        } catch let error as RequestHeadError {
            fail(.head(error), in: &buffer, context: context)
        } catch let error as ChunkError {
            fail(.body(error), in: &buffer, context: context)
        }
        return .needMoreData
    }

    private func decodePart(
        in buffer: inout ByteBuffer,
        context: ChannelHandlerContext
    ) throws -> DecodingState {
        switch state {
        case .head: return try decodeHead(in: &buffer, context: context)
        case .body: return try decodeBody(in: &buffer, context: context)
        case .failed:
            buffer.moveReaderIndex(to: buffer.writerIndex)
            return .needMoreData
        }
    }

    func decodeLast(
        context: ChannelHandlerContext,
        buffer: inout ByteBuffer,
        seenEOF: Bool
    ) throws -> DecodingState {
        while buffer.readableBytes > 0 {
            guard case .continue = try decode(context: context, buffer: &buffer) else { break }
        }
        if seenEOF, case .head = state, buffer.readableBytes > 0 {
            fail(.head(.badRequest()), in: &buffer, context: context)
        }
        return .needMoreData
    }

    private func fail(
        _ reason: MalformedRequest,
        in buffer: inout ByteBuffer,
        context: ChannelHandlerContext
    ) {
        state = .failed
        buffer.moveReaderIndex(to: buffer.writerIndex)
        emit(.malformed(reason), context: context)
    }

    private func emit(_ part: RequestPart, context: ChannelHandlerContext) {
        context.fireChannelRead(wrapInboundOut(part))
    }

    private func end(_ context: ChannelHandlerContext) {
        state = .head
        emit(.end, context: context)
    }

    // MARK: Heads

    private func decodeHead(
        in buffer: inout ByteBuffer,
        context: ChannelHandlerContext
    ) throws -> DecodingState {
        if scanned == 0 { Self.skipEmptyLines(&buffer) }
        let hadRequestLine = requestLineBytes > 0
        guard let length = headLength(buffer.readableBytesSpan) else {
            if buffer.readableBytes > HTTPLimits.headBytesMax { throw Self.tooLong }
            // A client that speaks TLS here sends no more before it gets a response.
            if !hadRequestLine, requestLineBytes > 0 {
                let line = buffer.readableBytesSpan.extracting(0..<requestLineBytes)
                try RequestHead.check(requestLine: line)
            }
            return .needMoreData
        }
        scanned = 0
        requestLineBytes = 0
        if length > HTTPLimits.headBytesMax { throw Self.tooLong }
        let head = try RequestHead(buffer.readableBytesSpan.extracting(0..<length))
        buffer.moveReaderIndex(forwardBy: length)
        // `emit` may respond and close the connection, so the state changes first.
        state = .body
        bodyReader.begin(head.bodyFraming)
        emit(.head(head), context: context)
        if bodyReader.isEnded { end(context) }
        return .continue
    }

    static let tooLong = RequestHeadError(status: "431 Request Header Fields Too Large")

    /// Some clients end a body with an empty line that Content-Length does not include.
    private static func skipEmptyLines(_ buffer: inout ByteBuffer) {
        let bytes = buffer.readableBytesView
        let blanks = bytes.prefix { $0 == UInt8(ascii: "\r") || $0 == UInt8(ascii: "\n") }.count
        buffer.moveReaderIndex(forwardBy: blanks)
    }

    /// Length of the head with its empty line; nil: incomplete.
    private func headLength(_ bytes: RawSpan) -> Int? {
        while let end = bytes.firstOffset(of: UInt8(ascii: "\n"), from: scanned) {
            if requestLineBytes == 0 { requestLineBytes = end + 1 }
            var next = end + 1
            if next < bytes.byteCount, bytes[byte: next] == UInt8(ascii: "\r") { next += 1 }
            guard next < bytes.byteCount else {
                scanned = end
                return nil
            }
            if bytes[byte: next] == UInt8(ascii: "\n") { return next + 1 }
            scanned = end + 1
        }
        scanned = bytes.byteCount
        return nil
    }

    // MARK: Bodies

    private func decodeBody(
        in buffer: inout ByteBuffer,
        context: ChannelHandlerContext
    ) throws -> DecodingState {
        guard let piece = try bodyReader.next(buffer.readableBytesSpan),
            let bytes = buffer.readSlice(length: piece.byteCount)
        else { return .needMoreData }
        if piece.isContent { emit(.body(bytes), context: context) }
        if bodyReader.isEnded { end(context) }
        return .continue
    }
}
