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
    /// The given settings that agents of 0.6.0 took from their servers, and later ones do not.
    let localFlags: [String]

    private static let local: [Setting] = [
        .dnsDomain, .dnsAltDomain, .dnsOnlyPassing, .dnsNodeTtlSeconds, .dnsServiceTtlSeconds,
        .dnsServiceTtls, .dnsUdpAnswerLimit, .dnsEnableTruncate, .dnsAddressLimit, .dnsRecursors,
        .dnsNodeMetaTxt, .dnsDisableCompression, .dnsAllowStale, .dnsMaxStaleSeconds,
        .dnsSoaMinTtlSeconds, .dnsSoaRefreshSeconds, .dnsSoaRetrySeconds, .dnsSoaExpireSeconds,
        .aclDnsToken,
    ]

    /// RFC 2181, 8: a TTL has 31 bits.
    private static let seconds = 0...Int(Int32.max)

    init(
        reading settings: ResolvedSettings,
        datacenter: String,
        _ access: AccessConfiguration
    ) throws(ConfigurationError) {
        port = settings.port(.dnsPort)
        localFlags = Self.local.filter(settings.isGiven).map(\.flag)
        let domain = settings.text(.dnsDomain)
        guard let name = DomainName(ByteString(domain)),
            var dns = DNSSettings(datacenter: ByteString(datacenter), domain: name)
        else { throw .value(.dnsDomain, domain, wanted: "a domain name, such as consul") }
        let alternate = settings.text(.dnsAltDomain)
        if !alternate.isEmpty {
            guard let name = DomainName(ByteString(alternate)), dns.serve(alternate: name)
            else { throw .value(.dnsAltDomain, alternate, wanted: "a domain name, or nothing") }
        }
        dns.isPassingOnly = settings.bool(.dnsOnlyPassing)
        dns.datagram = Response.DatagramBounds(
            plainAnswersMax: settings.number(.dnsUdpAnswerLimit),
            saysTruncated: settings.bool(.dnsEnableTruncate)
        )
        dns.addressAnswersMax = settings.number(.dnsAddressLimit)
        dns.addsMetadata = settings.bool(.dnsNodeMetaTxt)
        dns.isCompressed = !settings.bool(.dnsDisableCompression)
        let staleSeconds = settings.number(.dnsMaxStaleSeconds)
        dns.staleMillisecondsMax = staleSeconds == 0 ? nil : Int64(staleSeconds) * 1_000
        dns.usesCache = settings.bool(.dnsUseCache)
        // As in Consul, the cache implies stale reads.
        dns.allowsStale = settings.bool(.dnsAllowStale) || dns.usesCache
        let cachedSeconds = settings.number(.dnsCacheMaxAgeSeconds)
        dns.cachedMillisecondsMax = cachedSeconds == 0 ? nil : Int64(cachedSeconds) * 1_000
        dns.access.isEnabled = access.isEnabled
        dns.access.allowsByDefault = access.allowsByDefault
        try Self.readTimes(settings, &dns)
        dns.recursors = try Self.recursors(settings)
        self.settings = dns
    }

    // MARK: Times

    private static func readTimes(
        _ settings: ResolvedSettings,
        _ dns: inout DNSSettings
    ) throws(ConfigurationError) {
        func time(_ setting: Setting) -> UInt32 { UInt32(settings.number(setting)) }
        dns.nodeSecondsToLive = time(.dnsNodeTtlSeconds)
        dns.serviceSecondsToLive.set(time(.dnsServiceTtlSeconds), for: "*")
        for part in settings.text(.dnsServiceTtls).split(separator: ",") {
            let sides = part.drop { $0 == " " }
                .split(separator: "=", omittingEmptySubsequences: false)
            guard sides.count == 2, !sides[0].isEmpty, let ttl = Int(sides[1]),
                seconds.contains(ttl)
            else { throw .value(.dnsServiceTtls, String(part), wanted: "NAME=SECONDS") }
            dns.serviceSecondsToLive.set(UInt32(ttl), for: ByteString(String(sides[0])))
        }
        dns.authorityTimes.refreshSeconds = time(.dnsSoaRefreshSeconds)
        dns.authorityTimes.retrySeconds = time(.dnsSoaRetrySeconds)
        dns.authorityTimes.expireSeconds = time(.dnsSoaExpireSeconds)
        dns.authorityTimes.minimumSeconds = time(.dnsSoaMinTtlSeconds)
    }

    // MARK: Recursors

    private static func recursors(
        _ settings: ResolvedSettings
    ) throws(ConfigurationError) -> RecursorSettings {
        var recursors = RecursorSettings()
        for part in settings.text(.dnsRecursors).split(separator: ",") {
            guard let host = RecursorLookup.parse(part.filter { $0 != " " }) else {
                let wanted = "an IP address or a host name, with or without :PORT"
                throw .value(.dnsRecursors, String(part), wanted: wanted)
            }
            // As in Consul, duplicates are ignored.
            if !recursors.hosts.contains(host) { recursors.hosts.append(host) }
        }
        guard recursors.hosts.count <= DNSLimits.recursorsMax else {
            let count = "\(recursors.hosts.count) addresses"
            throw .value(.dnsRecursors, count, wanted: "at most \(DNSLimits.recursorsMax)")
        }
        recursors.addresses = recursors.hosts.compactMap(RecursorLookup.address)
        recursors.isRandom = settings.text(.dnsRecursorStrategy) == "random"
        recursors.timeoutMilliseconds = Int64(
            settings.number(.dnsRecursorTimeoutMilliseconds)
        )
        return recursors
    }
}
