import ConsulProtocol
package import ConsulServer
import Foundation
import HTTP
import LogCommands
import Settings
package import WebConsole
import ZooKeeperProtocol
import ZooKeeperServer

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
        let current: @Sendable () -> ConsolePages.Facts = { [facts, protection] in
            var facts = facts
            let mode = protection.enforced.acls
            (facts.hasACLs, facts.defaultPolicy) = (mode > .off, mode == .deny ? .deny : .allow)
            return facts
        }
        return WebSite(
            browsers: BrowserPolicy(hosts: hosts, headers: http.responseHeaders),
            console: http.consolePath.map { ConsolePages(at: $0, facts: current) }
        )
    }

    package var httpPolicy: HTTPPortPolicy {
        HTTPPortPolicy(
            responseHeaders: http.responseHeaders,
            writers: http.writers,
            rules: portRules,
            site: site
        ) { [authentication, digest = zooKeeper.superDigest] headers, subject in
            let rules = authentication.rules
            guard let superusers = Superusers(rules: rules, superDigest: digest) else {
                return rules.skipsAccessLists ? .unrestricted : .restrictedByLists
            }
            let secrets = ZnodeAuthHeader.secrets(in: headers, countMax: IdentityLimits.countMax)
            return superusers.include(secrets: secrets ?? [], subject: subject)
                ? .superuser : .restricted
        }
    }
}
