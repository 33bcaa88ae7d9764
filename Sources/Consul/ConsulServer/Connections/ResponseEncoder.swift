import Bytes
import ConsulProtocol
import HTTP
import NIOCore
import Zlib

/// Writes head and body into one buffer, without the parts that NIO's response encoder needs.
enum ResponseEncoder {
    /// - Parameter headers: those of the port, which every response has.
    static func encode(
        _ response: Response,
        on loop: ConsulLoop,
        headers: ResponseHeaders = .none,
        into buffer: inout ByteBuffer
    ) {
        if response.body.count > loop.limits.responseBytesMax {
            let refusal = refusal(of: response, loop.limits)
            return encode(refusal, on: loop, headers: headers, into: &buffer)
        }
        var scratch = loop.headScratch
        loop.headScratch.bytes = []
        scratch.bytes.removeAll(keepingCapacity: true)
        let bodyBytes = response.followingBytes ?? response.body.count
        response.head.write(
            to: &scratch,
            bodyBytes: bodyBytes,
            date: loop.date,
            headers: headers,
            defaultPolicy: loop.settings.tokens.defaultPolicy
        )
        buffer.reserveCapacity(minimumWritableBytes: scratch.bytes.count + response.body.count)
        buffer.writeBytes(scratch.bytes)
        if !response.omitsBody { buffer.writeBytes(response.body) }
        loop.headScratch = scratch
    }

    /// Replaces a response that is longer than a buffer can be.
    private static func refusal(of response: Response, _ limits: ConsulLimits) -> Response {
        var refusal = Response.text(500, ErrorTexts.tooLarge(response.body.count, limits))
        refusal.head.connection = response.head.connection
        refusal.head.isVersion10 = response.head.isVersion10
        refusal.omitsBody = response.omitsBody
        return refusal
    }

    /// Consul compresses everything if the client accepts gzip; below this size that saves no
    /// packet.
    static let compressBytesMin = 1_400

    /// Compresses the body if that is allowed and useful.
    static func compress(_ response: inout Response) {
        guard response.body.count >= compressBytesMin, response.head.status == 200 else { return }
        response.body = Gzip.compressed(response.body)
        response.head.isGzip = true
    }
}
