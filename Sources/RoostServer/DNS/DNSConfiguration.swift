import Bytes
import DNSProtocol
package import DNSServer
import NIOCore
import Settings

/// Settings of Consul's DNS interface.
package struct DNSConfiguration: Sendable {
    /// Nil if the port is off.
    package var port: Int?
    package var settings: DNSSettings

    /// RFC 2181, 8: a TTL has 31 bits.
    private static let seconds = 0...Int(Int32.max)

    init(
        reading settings: ResolvedSettings,
        datacenter: String,
        _ access: AccessConfiguration
    ) throws(ConfigurationError) {
        port = settings.port(.dnsPort)
        let domain = settings.text(.dnsDomain)
        guard let name = DomainName(ByteString(domain)),
            var names = DNSSettings(datacenter: ByteString(datacenter), domain: name)
        else { throw .value(.dnsDomain, domain, wanted: "a domain name, such as consul") }
        let alternate = settings.text(.dnsAltDomain)
        if !alternate.isEmpty {
            guard let name = DomainName(ByteString(alternate)), names.serve(alternate: name)
            else { throw .value(.dnsAltDomain, alternate, wanted: "a domain name, or nothing") }
        }
        names.isPassingOnly = settings.bool(.dnsOnlyPassing)
        names.datagram = Response.DatagramBounds(
            plainAnswersMax: settings.number(.dnsUdpAnswerLimit),
            saysTruncated: settings.bool(.dnsEnableTruncate)
        )
        names.addressAnswersMax = settings.number(.dnsAddressLimit)
        names.addsMetadata = settings.bool(.dnsNodeMetaTxt)
        names.isCompressed = !settings.bool(.dnsDisableCompression)
        let staleSeconds = settings.number(.dnsMaxStaleSeconds)
        names.staleMillisecondsMax = staleSeconds == 0 ? nil : Int64(staleSeconds) * 1_000
        names.access.isEnabled = access.isEnabled
        names.access.allowsByDefault = access.allowsByDefault
        let token = settings.text(.aclDnsToken)
        names.access.fallback = ByteString(token.isEmpty ? access.defaultToken : token)
        try Self.readTimes(settings, &names)
        names.recursors = try Self.recursors(settings)
        self.settings = names
    }

    // MARK: Times

    private static func readTimes(
        _ settings: ResolvedSettings,
        _ names: inout DNSSettings
    ) throws(ConfigurationError) {
        func time(_ setting: Setting) -> UInt32 { UInt32(settings.number(setting)) }
        names.nodeSecondsToLive = time(.dnsNodeTtlSeconds)
        names.serviceSecondsToLive.set(time(.dnsServiceTtlSeconds), for: "*")
        for part in settings.text(.dnsServiceTtls).split(separator: ",") {
            let sides = part.drop { $0 == " " }
                .split(separator: "=", omittingEmptySubsequences: false)
            guard sides.count == 2, !sides[0].isEmpty, let ttl = Int(sides[1]),
                seconds.contains(ttl)
            else { throw .value(.dnsServiceTtls, String(part), wanted: "NAME=SECONDS") }
            names.serviceSecondsToLive.set(UInt32(ttl), for: ByteString(String(sides[0])))
        }
        names.authorityTimes.refreshSeconds = time(.dnsSoaRefreshSeconds)
        names.authorityTimes.retrySeconds = time(.dnsSoaRetrySeconds)
        names.authorityTimes.expireSeconds = time(.dnsSoaExpireSeconds)
        names.authorityTimes.minimumSeconds = time(.dnsSoaMinTtlSeconds)
    }

    // MARK: Recursors

    private static func recursors(
        _ settings: ResolvedSettings
    ) throws(ConfigurationError) -> RecursorSettings {
        var recursors = RecursorSettings()
        for part in settings.text(.dnsRecursors).split(separator: ",") {
            guard let address = address(String(part)) else {
                throw .value(.dnsRecursors, String(part), wanted: "an IP address, or IP:PORT")
            }
            // As in Consul, duplicates are ignored.
            if !recursors.addresses.contains(address) { recursors.addresses.append(address) }
        }
        guard recursors.addresses.count <= DNSLimits.recursorsMax else {
            let count = "\(recursors.addresses.count) addresses"
            throw .value(.dnsRecursors, count, wanted: "at most \(DNSLimits.recursorsMax)")
        }
        recursors.isRandom = settings.text(.dnsRecursorStrategy) == "random"
        recursors.timeoutMilliseconds = Int64(
            settings.number(.dnsRecursorTimeoutMilliseconds)
        )
        return recursors
    }

    /// The port is 53 unless it is given.
    private static func address(_ text: String) -> SocketAddress? {
        let text = text.filter { $0 != " " }
        if let address = try? SocketAddress(ipAddress: text, port: 53) { return address }
        return HostPort(text).flatMap { try? SocketAddress(ipAddress: $0.host, port: $0.port) }
    }
}
