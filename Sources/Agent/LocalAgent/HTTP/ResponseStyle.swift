import HTTP

/// Fits a response to its client's connection. One that came over HTTP/2, or that several clients
/// get, is written for a connection of HTTP/1.1 that stays open.
struct ResponseStyle {
    private var isVersion10 = false
    private(set) var isKeptAlive = true
    /// HTTP/1.0 has no chunks: the end of the connection ends the body.
    private(set) var dropsChunks = false

    init() {}

    /// - Parameter isRequestEnded: false: the server responds before it has the whole body.
    init(_ request: RequestHead, _ response: ResponseFraming, isRequestEnded: Bool) {
        isVersion10 = request.isVersion10
        dropsChunks = isVersion10 && response.body == .chunked
        isKeptAlive = request.isKeptAlive && response.isKeptAlive && isRequestEnded && !dropsChunks
    }

    /// Nil: the head stays as it is.
    func fitting(_ head: HeadFields) -> HeadFields? {
        if isKeptAlive, !isVersion10 { return nil }
        var bytes = Array((isVersion10 ? "HTTP/1.0" : "HTTP/1.1").utf8)
        bytes += head.bytes[head.firstLine].dropFirst(bytes.count)
        bytes += head.lines(without: ["connection"] + (dropsChunks ? ["transfer-encoding"] : []))
        if isKeptAlive { bytes += "Connection: keep-alive\r\n".utf8 }
        if !isKeptAlive, !isVersion10 { bytes += "Connection: close\r\n".utf8 }
        bytes += "\r\n".utf8
        return HeadFields(bytes)
    }
}
