import CNIOBoringSSL

/// What the other side is told of why its certificate is refused (RFC 8446, 6.2).
package enum TLSAlert: UInt8, Sendable {
    case badCertificate = 42
    case unsupportedCertificate = 43
    case certificateExpired = 45
    case unknownCA = 48

    /// Sends it from within a callback that verifies a chain. NIOSSL lets that choose no alert, and
    /// hides its connection. If that is not found, the alert is `certificate_unknown`.
    /// - Parameter handler: the `NIOSSLHandler` that has called.
    package func send(by handler: AnyObject) {
        let connection = Mirror(reflecting: handler).superclassMirror?.descendant("connection")
        guard let connection,
            let ssl = unsafe Mirror(reflecting: connection).descendant("ssl") as? OpaquePointer
        else { return }
        unsafe SSL_send_fatal_alert(ssl, rawValue)
    }
}
