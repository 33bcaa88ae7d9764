package import AsyncHTTPClient
import Foundation
package import NIOCore
import NIOHTTP1
import Synchronization
package import TransportSecurity

/// The HTTP client of commands and logins, which verifies servers as all of Roost does.
///
/// AsyncHTTPClient takes no verifier. So it gets each https:// URL as http://, and TLS is put
/// before the handlers of each connection before it is used. The module must never send a request
/// for an https:// URL over another connection.
///
/// Map: `VerifyingClient`, and its `WebClientLimits`.
package final class VerifyingClient: Sendable {
    package enum Failure: Error {
        case invalidURL
        case tooManyRedirects
    }

    private struct Origin: Hashable {
        /// The host without brackets, but with an IPv6 address's zone.
        let host: String
        let usesTLS: Bool

        var hasZone: Bool { host.contains(":") && host.contains("%") }
    }

    /// The connections to one origin: the library does not say which request a connection is for.
    private final class Pool: Sendable {
        let http: HTTPClient

        init(_ configuration: HTTPClient.Configuration) {
            http = HTTPClient(
                eventLoopGroup: HTTPClient.defaultEventLoopGroup,
                configuration: configuration
            )
        }

        deinit { http.shutdown().whenComplete { [http] _ in withExtendedLifetime(http) {} } }
    }

    private let timeout: HTTPClient.Configuration.Timeout
    private let serverName: String?
    private let makeContext: @Sendable () throws -> ClientContext
    /// The library takes an address with a zone only as what a name resolves to.
    private static let aliasOfZone = "localhost"
    private let pools = Mutex<[Origin: Pool]>([:])

    /// - Parameters:
    ///   - serverName: takes the place of each server's host in TLS.
    ///   - context: called at the first request with TLS to each host.
    package init(
        timeout: HTTPClient.Configuration.Timeout = HTTPClient.Configuration.Timeout(),
        serverName: String? = nil,
        context: @escaping @Sendable () throws -> ClientContext
    ) {
        self.timeout = timeout
        self.serverName = serverName
        makeContext = context
    }

    /// - Parameters:
    ///   - timeout: for the head of the last response.
    ///   - redirectsMax: 0: a redirect is returned like any response.
    ///   - checkRedirect: may throw to keep a redirect from being followed.
    package func execute(
        _ first: HTTPClientRequest,
        timeout: TimeAmount,
        redirectsMax: Int,
        checkRedirect: (_ from: String, _ to: String) throws -> Void = { _, _ in }
    ) async throws -> HTTPClientResponse {
        var request = first
        let deadline = NIODeadline.now() + timeout
        for _ in 0...redirectsMax {
            let response = try await send(request, deadline: deadline)
            guard redirectsMax > 0, let next = Self.redirect(of: request, by: response) else {
                return response
            }
            try checkRedirect(request.url, next.url)
            request = next
        }
        throw Failure.tooManyRedirects
    }

    private func send(
        _ request: HTTPClientRequest,
        deadline: NIODeadline
    ) async throws -> HTTPClientResponse {
        // The library traps on a port that is out of range.
        guard var url = URLComponents(string: request.url), (1...65_535).contains(url.port ?? 443)
        else { throw Failure.invalidURL }
        let scheme = url.scheme?.lowercased()
        guard ["http", "https", "http+unix"].contains(scheme) else { throw Failure.invalidURL }
        let host = url.host ?? ""
        let origin = Origin(
            host: host.filter { $0 != "[" && $0 != "]" },
            usesTLS: scheme == "https"
        )
        var request = request
        if origin.hasZone { url.host = Self.aliasOfZone }
        if origin.usesTLS {
            let (name, port) = (url.encodedHost ?? host, url.port ?? 443)
            request.headers.replaceOrAdd(
                name: "Host",
                value: port == 443 ? name : "\(name):\(port)"
            )
            (url.scheme, url.port) = ("http", port)
        }
        if origin.hasZone || origin.usesTLS {
            guard let changed = url.string else { throw Failure.invalidURL }
            request.url = changed
        }
        let pool = try pool(for: origin)
        defer { withExtendedLifetime(pool) {} }
        return try await pool.http.execute(request, deadline: deadline)
    }

    private func pool(for origin: Origin) throws -> Pool {
        if let known = pools.withLock({ $0[origin] }) { return known }
        var configuration = HTTPClient.Configuration(timeout: timeout)
        // A missing server is reported at once.
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.redirectConfiguration = .disallow
        if origin.hasZone { configuration.dnsOverride = [Self.aliasOfZone: origin.host] }
        if origin.usesTLS {
            let context = try makeContext()
            let name = serverName ?? String(origin.host.prefix { $0 != "%" })
            let limit = timeout.connect ?? WebClientLimits.handshakeTimeout
            configuration.http1_1ConnectionDebugInitializer = { channel in
                let secured = channel.eventLoop.makePromise(of: Void.self)
                let timer = channel.eventLoop.scheduleTask(in: limit) {
                    secured.fail(HTTPClientError.tlsHandshakeTimeout)
                }
                context.secure(channel, host: name, position: .first, secured: secured)
                return secured.futureResult.always { result in
                    timer.cancel()
                    // The library forgets a connection whose initializer fails, and leaves it open.
                    if case .failure = result { channel.close(promise: nil) }
                }
            }
        }
        let made = Pool(configuration)
        return pools.withLock { pools in
            if let known = pools[origin] { return known }
            if pools.count >= WebClientLimits.originsMax { pools = [:] }
            pools[origin] = made
            return made
        }
    }

    /// The request that a response asks for (RFC 9110, 15.4); nil if it is no redirect.
    private static func redirect(
        of request: HTTPClientRequest,
        by response: HTTPClientResponse
    ) -> HTTPClientRequest? {
        let status = response.status.code
        guard [301, 302, 303, 307, 308].contains(status), let url = URL(string: request.url),
            let location = response.headers.first(name: "Location"),
            let target = URL(string: location, relativeTo: url)
        else { return nil }
        var next = request
        next.url = target.absoluteString
        if target.scheme != url.scheme || target.host != url.host || target.port != url.port {
            guard ["http", "https"].contains(target.scheme?.lowercased()) else { return nil }
            for name in ["Authorization", "Host"] { next.headers.remove(name: name) }
        }
        if status == 303 || status < 303 && request.method == .POST {
            (next.method, next.body) = (.GET, nil)
            next.headers.remove(name: "Content-Type")
        }
        return next
    }
}

enum WebClientLimits {
    /// Origins whose connections are kept. Only redirects lead to more than two.
    static let originsMax = 16
    /// The timeout of a TLS handshake, unless the client has one for connecting.
    static let handshakeTimeout = TimeAmount.seconds(10)
}
