package import NIOCore

/// A client's verified certificate. It stays in the pipeline, where HTTP's handlers find it.
package final class ClientCertificate: ChannelInboundHandler, Sendable {
    package typealias InboundIn = NIOAny

    /// The certificate's subject, in the form that access lists use.
    package let subject: String

    package init(subject: String) { self.subject = subject }

    /// Call it on the channel's event loop, before HTTP's handlers are added.
    package func add(to channel: any Channel) throws -> any Channel {
        try channel.pipeline.syncOperations.addHandler(self)
        return channel
    }
}
