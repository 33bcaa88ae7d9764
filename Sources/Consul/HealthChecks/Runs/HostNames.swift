import DequeModule
import NIOCore
import Platform

/// Finds the addresses of host names. The system's resolver blocks, so that each name has a thread
/// of its own meanwhile: one that nobody knows delays no other. Used only on its event loop.
final class HostNames {
    typealias Found = Result<[String], CheckError>

    private let entry: LoopEntry
    private let limits: HealthCheckLimits
    private var known: [String: (addresses: [String], until: NIODeadline)] = [:]
    /// Who waits for a name, by identity.
    private var waiting: [String: [ObjectIdentifier: (Found) -> Void]] = [:]
    /// Names whose search has not begun.
    private var queue: Deque<String> = []
    private var lookups = 0

    init(_ entry: LoopEntry, _ limits: HealthCheckLimits) {
        self.entry = entry
        self.limits = limits
    }

    /// Finds numeric addresses, the preferred one first. The result may come before this returns.
    /// - Parameter owner: who can `cancel`, and has to before it ends.
    func find(_ name: String, for owner: AnyObject, _ finish: @escaping (Found) -> Void) {
        if let addresses = Self.addresses(in: name) { return finish(.success(addresses)) }
        if let found = known[name], found.until > .now() {
            return finish(.success(found.addresses))
        }
        let isNew = waiting[name] == nil
        waiting[name, default: [:]][ObjectIdentifier(owner)] = finish
        guard isNew else { return }
        queue.append(name)
        startLookups()
    }

    func cancel(_ name: String, for owner: AnyObject) {
        waiting[name]?[ObjectIdentifier(owner)] = nil
    }

    /// The addresses that follow from the name itself. RFC 6761 reserves "localhost".
    private static func addresses(in name: String) -> [String]? {
        if name == "localhost" || name.isEmpty { return ["127.0.0.1", "::1"] }
        guard let address = try? SocketAddress(ipAddress: name, port: 0) else { return nil }
        // As in Go: a service that reports "::" as its address may listen on IPv4 alone.
        return name.contains(":") && address.ipAddress == "::" ? [name, "0.0.0.0"] : [name]
    }

    private func startLookups() {
        while lookups < limits.lookupsMax, let name = queue.popFirst() {
            guard waiting[name]?.isEmpty == false else {
                waiting[name] = nil
                continue
            }
            lookups += 1
            do throws(DiskError) {
                try entry.offload("roost-lookup", { Self.lookUp(name) }) { found in
                    self.finish(name, found)
                    self.startLookups()
                }
            } catch {
                finish(name, .failure(CheckError("lookup \(name): \(error.reason)")))
            }
        }
    }

    private static func lookUp(_ name: String) -> Found {
        do throws(HostLookup.Failure) {
            return .success(try HostLookup.addresses(of: name))
        } catch {
            return .failure(CheckError("lookup \(name): \(error.text)"))
        }
    }

    private func finish(_ name: String, _ found: Found) {
        lookups -= 1
        if case .success(let addresses) = found {
            // Names of redirects come from services, and could be without end.
            if known.count >= limits.hostNamesMax { known.removeAll() }
            let until = NIODeadline.now() + .milliseconds(limits.addressesMilliseconds)
            known[name] = (addresses: addresses, until: until)
        }
        let finishes = waiting.removeValue(forKey: name) ?? [:]
        for finish in finishes.values { finish(found) }
    }
}
