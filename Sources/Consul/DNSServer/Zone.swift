import Bytes
import DNSProtocol

/// The zone that a name belongs to.
enum Zone {
    /// The name is below a served domain; the labels before it are in lower case.
    case own([ByteString], ServedDomain)
    case reverse
    case foreign

    init(of name: DomainName, _ settings: DNSSettings) {
        let labels = name.lowercased.labels
        if let domain = settings.domain(of: labels) {
            self = .own(Array(labels.dropLast(domain.labels.count)), domain)
        } else {
            self = labels.last == "arpa" ? .reverse : .foreign
        }
    }
}

/// A domain that this server answers for, and the names of its zone. A class, because every lookup
/// has a reference to it.
final class ServedDomain: Sendable {
    /// The domain in lower case.
    let name: DomainName
    let labels: [ByteString]
    /// The zone's name server and mail address.
    let server: DomainName
    let mailbox: DomainName

    /// Fails if the domain is too long to leave room for names below it.
    init?(_ name: DomainName) {
        let name = name.lowercased
        guard name.wire.count <= DNSLimits.domainBytesMax,
            let server = DomainName(labels: ["ns"] + name.labels),
            let mailbox = DomainName(labels: ["hostmaster"] + name.labels)
        else { return nil }
        self.name = name
        labels = name.labels
        self.server = server
        self.mailbox = mailbox
    }

    /// - Parameter labels: in lower case.
    func contains(_ labels: [ByteString]) -> Bool {
        labels.count >= self.labels.count
            && labels.suffix(self.labels.count).elementsEqual(self.labels)
    }
}
