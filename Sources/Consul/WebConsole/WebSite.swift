package import HTTP

/// What the HTTP ports of servers and agents are to a browser: the console's pages, and the
/// refusal of other sites' pages.
///
/// The module is pure: the head of a request in, a response out. It must never need the state, a
/// leader or a token, since the console is what shows that they are missing.
///
/// Map: `BrowserPolicy` (which pages may send requests), `AllowedHosts` (the names of this
/// process), `ConsolePages` (paths, headers and redirects), `ConsoleFile` (the embedded files),
/// `ConsulBookmark` (the views for links to Consul's page).
package struct WebSite: Sendable {
    package var browsers: BrowserPolicy
    /// Nil: off.
    package var console: ConsolePages?

    package init(browsers: BrowserPolicy = BrowserPolicy(), console: ConsolePages? = nil) {
        self.browsers = browsers
        self.console = console
    }

    /// Nil if the request is for the API, and may go there.
    /// - Parameter isSecure: whether the connection has TLS.
    package func response(to request: RequestHead, isSecure: Bool) -> SiteResponse? {
        let reason = browsers.refusal(of: request, isSecure: isSecure)
        let refusal = reason.map { SiteResponse.text(403, $0) }
        return console?.response(to: request, refusal: refusal) ?? refusal
    }
}

/// A response of `WebSite`.
package struct SiteResponse: Equatable, Sendable {
    package var head: ResponseHead
    package var body: [UInt8] = []

    static func text(_ status: Int, _ text: String) -> SiteResponse {
        var head = ResponseHead(status: status, content: .guessedText)
        head.fields = [.noSniffing]
        return SiteResponse(head: head, body: Array(text.utf8))
    }
}

extension HeaderField {
    static let noSniffing = HeaderField("X-Content-Type-Options", "nosniff")
}
