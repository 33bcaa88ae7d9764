import ConsulServer
import Foundation
import HTTP
import Settings
package import WebConsole

extension ServerConfiguration {
    /// The console, and which browsers are served.
    package var site: WebSite {
        var hosts = access.http.allowedHosts
        hosts.add(
            names: [name, advertise, ProcessInfo.processInfo.hostName],
            domains: [settings.text(.dnsDomain), settings.text(.dnsAltDomain)]
        )
        var facts = ConsolePages.Facts()
        facts.isAgent = role == .agent
        facts.node = name
        facts.datacenter = datacenter
        facts.hasACLs = access.isEnabled
        facts.defaultPolicy = access.isEnabled && !access.allowsByDefault ? .deny : .allow
        return WebSite(
            browsers: BrowserPolicy(hosts: hosts, headers: access.http.responseHeaders),
            console: access.http.consolePath.map { ConsolePages(at: $0, facts: facts) }
        )
    }

    var httpPolicy: HTTPPortPolicy {
        HTTPPortPolicy(
            responseHeaders: access.http.responseHeaders,
            writers: access.http.writers,
            site: site
        )
    }
}
