internal import Bytes
internal import IPAddresses

/// Which of a znode's lists counts where neither is narrower than the other.
public enum ListChoice: String, CaseIterable, Sendable {
    case present, snapshot
}

/// Orders access lists by what they grant.
struct AccessListOrder {
    private struct Network: Hashable {
        let bits: UInt128
        let length: Int
        let isIPv4: Bool

        init(_ network: IPNetwork) {
            (bits, length) = (network.firstBits, network.prefixLength)
            isIPv4 = network.address.isIPv4
        }
    }

    private var identities: [Identity: Permissions] = [:]
    private var networks: [Network: Permissions] = [:]

    /// An empty list, which only an import stores, allows everything.
    fileprivate static func effective(_ list: [ACLEntry]) -> [ACLEntry] {
        list.isEmpty ? [.open] : list
    }

    fileprivate init(_ list: [ACLEntry]) {
        for entry in Self.effective(list) {
            identities[entry.identity, default: []].formUnion(entry.permissions)
            guard let network = Self.network(of: entry.identity) else { continue }
            networks[Network(network), default: []].formUnion(entry.permissions)
        }
    }

    fileprivate func covers(_ entry: ACLEntry) -> Bool {
        let wanted = entry.permissions.intersection(.all)
        var granted = (identities[.anyone] ?? []).union(identities[entry.identity] ?? [])
        if !granted.isSuperset(of: wanted), let network = Self.network(of: entry.identity) {
            for length in 0...network.prefixLength {
                granted.formUnion(networks[Network(network.with(prefixLength: length))] ?? [])
            }
        }
        return granted.isSuperset(of: wanted)
    }

    private static func network(of identity: Identity) -> IPNetwork? {
        identity.scheme == "ip" ? IPNetwork(identity.id, syntax: .znodeACL) : nil
    }
}

extension [ACLEntry] {
    /// Whether the other list grants all that this one does. `world:anyone` covers every identity,
    /// and a network covers those within it.
    public func grantsNothing(beyond other: [ACLEntry]) -> Bool {
        self == other || AccessListOrder.effective(self).allSatisfy(AccessListOrder(other).covers)
    }

    /// This list's entries, reduced to the permissions that the other list does not grant.
    public func grants(beyond other: [ACLEntry]) -> [ACLEntry] {
        let order = AccessListOrder(other)
        return AccessListOrder.effective(self).compactMap { entry in
            let single: [Permissions] = [.read, .write, .create, .delete, .admin]
            let more = single.filter {
                entry.permissions.contains($0)
                    && !order.covers(ACLEntry(permissions: $0, identity: entry.identity))
            }
            if more.isEmpty { return nil }
            return ACLEntry(permissions: Permissions(more), identity: entry.identity)
        }
    }
}
