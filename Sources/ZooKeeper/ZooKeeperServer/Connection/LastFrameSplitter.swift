import NIOCore

/// Gives the last frame of each write a TLS record of its own.
///
/// kazoo reads one frame whenever its socket is readable, and overlooks what OpenSSL has decrypted
/// already. A frame that shared the last record with another would wait for the next ping. This way
/// the socket stays readable until all earlier frames are read.
final class LastFrameSplitter: ChannelOutboundHandler {
    typealias OutboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        var bytes = unwrapOutboundIn(data)
        var start = bytes.readerIndex
        while let length = bytes.getInteger(at: start, as: UInt32.self),
            start + 4 + Int(length) < bytes.writerIndex
        {
            start += 4 + Int(length)
        }
        if start > bytes.readerIndex,
            let earlier = bytes.readSlice(length: start - bytes.readerIndex)
        {
            context.write(wrapOutboundOut(earlier), promise: nil)
        }
        context.write(wrapOutboundOut(bytes), promise: promise)
    }
}
