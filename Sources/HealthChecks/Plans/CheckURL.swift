import Bytes
import ConsulProtocol

/// The URL of an HTTP check, parsed as by Go's net/url, with its errors.
struct CheckURL: Equatable {
    /// As given, without the password.
    private(set) var text: String
    /// In lower case; empty if there is none.
    private(set) var scheme = ""
    /// Host and port as written, for the `Host` field.
    private(set) var authority = ""
    private(set) var address = HostPort(host: "", port: 0)
    /// Path and query, for the request line.
    private(set) var target = "/"
    /// "USER:PASSWORD".
    private(set) var credentials: [UInt8]?

    init(_ text: String) throws(CheckError) {
        self.text = text
        guard text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f }) else {
            throw malformed("net/url: invalid control character in URL")
        }
        let rest = text.prefix { $0 != "#" }
        guard let scheme = Self.scheme(of: rest) else {
            let segment = rest.prefix { $0 != "/" && $0 != "?" }
            if segment.hasPrefix(":") { throw malformed("missing protocol scheme") }
            if segment.contains(":") {
                throw malformed("first path segment in URL cannot contain colon")
            }
            return
        }
        self.scheme = scheme.lowercased()
        let hierarchy = rest[scheme.endIndex...].dropFirst()
        guard hierarchy.hasPrefix("//") else { return }
        let authority = hierarchy.dropFirst(2).prefix { $0 != "/" && $0 != "?" }
        try readAuthority(authority)
        let target = Self.escaped(hierarchy[authority.endIndex...])
        self.target = target.hasPrefix("/") ? target : "/\(target)"
    }

    var isSecure: Bool { scheme == "https" }

    /// Why Go's client sends no request there; nil: it does.
    var validationError: String? {
        guard scheme == "http" || scheme == "https" else {
            return "unsupported protocol scheme \(Strconv.quoted(scheme))"
        }
        return address.host.isEmpty ? "http: no Host in request URL" : nil
    }

    private func malformed(_ reason: String) -> CheckError {
        CheckError("parse \(Strconv.quoted(text)): \(reason)")
    }

    private static func scheme(of text: Substring) -> Substring? {
        guard let colon = text.firstIndex(of: ":") else { return nil }
        let scheme = text[..<colon]
        guard let first = scheme.first, first.isASCII, first.isLetter else { return nil }
        let isValid = scheme.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || $0 == "+" || $0 == "-" || $0 == ".")
        }
        return isValid ? scheme : nil
    }

    private mutating func readAuthority(_ authority: Substring) throws(CheckError) {
        var server = authority
        if let at = authority.lastIndex(of: "@") {
            server = authority[authority.index(after: at)...]
            readUser(authority[..<at])
        }
        if server.contains(" ") { throw malformed("invalid character \" \" in host name") }
        self.authority = String(server)
        let host: Substring
        var end = server.lastIndex(of: ":") ?? server.endIndex
        if server.hasPrefix("["), let bracket = server.lastIndex(of: "]") {
            host = server[..<bracket].dropFirst()
            end = server.index(after: bracket)
        } else {
            host = server[..<end]
        }
        address = HostPort(host: String(host), port: try port(server[end...]))
    }

    /// - Parameter text: a colon and a number, or empty.
    private func port(_ text: Substring) throws(CheckError) -> Int {
        let digits = text.dropFirst()
        if digits.isEmpty, text.isEmpty || text == ":" { return isSecure ? 443 : 80 }
        guard text.hasPrefix(":"), let port = UInt16(digits) else {
            throw malformed("invalid port \(Strconv.quoted(String(text))) after host")
        }
        return Int(port)
    }

    private mutating func readUser(_ user: Substring) {
        let plain = URLEscape.path(Array(user.utf8).rawSpan) ?? Array(user.utf8)
        guard let colon = user.firstIndex(of: ":") else {
            credentials = plain + [UInt8(ascii: ":")]
            return
        }
        credentials = plain
        text.replaceSubrange(user.index(after: colon)..<user.endIndex, with: "***")
    }

    /// Escapes what a request line cannot contain.
    private static func escaped(_ text: Substring) -> String {
        var escaped: [UInt8] = []
        for byte in text.utf8 {
            if byte > 0x20, byte < 0x7f {
                escaped.append(byte)
            } else {
                escaped += "%\(Hexadecimal.text([byte]).uppercased())".utf8
            }
        }
        return String(decoding: escaped, as: UTF8.self)
    }
}

extension CheckURL {
    /// The URL that a `Location` in a response from this one means.
    func resolving(_ location: String) throws(CheckError) -> CheckURL {
        if Self.scheme(of: location[...]) != nil { return try CheckURL(location) }
        if location.hasPrefix("//") { return try CheckURL("\(scheme):\(location)") }
        let path = target.prefix { $0 != "?" }
        var next: CheckURL
        if location.hasPrefix("/") {
            next = try CheckURL("\(scheme)://\(authority)\(location)")
        } else if location.isEmpty || location.hasPrefix("?") || location.hasPrefix("#") {
            next = try CheckURL("\(scheme)://\(authority)\(path)\(location)")
        } else {
            // A path begins with a slash.
            let folder = path[...(path.lastIndex(of: "/") ?? path.startIndex)]
            let target = Self.withoutDots("\(folder)\(location)")
            next = try CheckURL("\(scheme)://\(authority)\(target)")
        }
        next.credentials = credentials
        return next
    }

    /// Resolves "." and ".." in the path.
    private static func withoutDots(_ target: String) -> String {
        let path = target.prefix { $0 != "?" && $0 != "#" }
        var kept: [Substring] = []
        for part in path.split(separator: "/", omittingEmptySubsequences: false) {
            switch part {
            case ".": continue
            case "..": if kept.count > 1 { kept.removeLast() }
            default: kept.append(part)
            }
        }
        if path.hasSuffix("/.") || path.hasSuffix("/..") { kept.append("") }
        return kept.joined(separator: "/") + target[path.endIndex...]
    }
}
