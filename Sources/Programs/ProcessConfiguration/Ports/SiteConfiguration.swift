package import ConsulServer
import Foundation
import HTTP
import Settings
package import WebConsole

extension ServerConfiguration {
    /// The console, and which browsers are served.
    package var site: WebSite {
        var hosts = http.allowedHosts
        hosts.add(
            names: [name, advertise, ProcessInfo.processInfo.hostName],
            domains: [settings.text(.dnsDomain), settings.text(.dnsAltDomain)]
        )
        var facts = ConsolePages.Facts()
        facts.isAgent = role == .agent
        facts.node = name
        facts.datacenter = datacenter
        facts.hasACLs = hasACLs
        facts.defaultPolicy = TokenSettings(settings).defaultPolicy
        return WebSite(
            browsers: BrowserPolicy(hosts: hosts, headers: http.responseHeaders),
            console: http.consolePath.map { ConsolePages(at: $0, facts: facts) }
        )
    }

    package var httpPolicy: HTTPPortPolicy {
        HTTPPortPolicy(
            responseHeaders: http.responseHeaders,
            writers: http.writers,
            site: site
        )
    }
}
