public import Bytes
internal import LMDB
internal import LogCommands

/// Which server accepted a registration or deregistration, and when. From level 13 on.
///
/// ```
/// acceptedAt zig-zag varint; server, address: byte strings
/// ```
struct ServiceStamp {
    /// By the server's own clock.
    var acceptedAtMilliseconds: Int64
    var server: ByteString
    /// The address of a deregistered service.
    var address: ByteString

    init(of command: ChangeService, address: ByteString = "") {
        acceptedAtMilliseconds = command.acceptedAtMilliseconds
        server = command.origin.node
        self.address = address
    }

    /// The stamp of a removal by the catalog, which supersedes nothing.
    fileprivate init(ofLossAt address: ByteString) {
        (acceptedAtMilliseconds, server) = (.min, "")
        self.address = address
    }

    /// Whether a change that has waited for a leader comes too late. A server keeps the order of
    /// its own changes, so only another server's clock is compared.
    func supersedes(_ command: ChangeService) -> Bool {
        command.isDelayed && !server.equalsIgnoringCase(command.origin.node)
            && acceptedAtMilliseconds > command.acceptedAtMilliseconds
    }
}

extension ServiceStamp: CatalogRow {
    static var table: String { "catalog stamps" }

    /// A stamp has no index.
    mutating func raise(to indexMin: UInt64) {}

    func encode(into writer: inout ByteWriter) {
        writer.signedVarint(acceptedAtMilliseconds)
        writer.varBytes(server.bytes)
        writer.varBytes(address.bytes)
    }

    @_lifetime(reader: copy reader)
    init(from reader: inout SpanReader) throws(BytesError) {
        acceptedAtMilliseconds = try reader.signedVarint()
        server = ByteString(copying: try reader.varBytes())
        address = ByteString(copying: try reader.varBytes())
    }
}

/// A machine's service or check that was deregistered. The state remembers it for ten to fifteen
/// minutes, so that a repeated request does not remove another machine's with the same ID.
public enum Deregistered: Sendable {
    case service(ByteString)
    case check(ByteString)

    /// The rows are grouped by the period of their entry, so that the oldest come first. These
    /// numbers change only with a level.
    static let periodMilliseconds: Int64 = 300_000
    /// How many periods a row counts after its own.
    static let periodsKept: UInt64 = 2
    /// The most outdated rows that are deleted for a new one.
    static let reapedMax = 4
    /// The most keys of outdated rows that are in memory at once.
    static let portionMax = 512

    /// Stands for the machine of a server's node, which its own services do not store. No address
    /// or host name begins with a zero.
    public static func machine(ofNode node: ByteString) -> ByteString {
        ByteString([0] + node.lowercased.bytes)
    }

    static func period(at milliseconds: Int64) -> UInt64 {
        UInt64(max(0, milliseconds) / periodMilliseconds)
    }

    fileprivate func key(of machine: ByteString, in period: UInt64) -> CatalogKey {
        var key = CatalogKey(CatalogKey.deregistration)
        key.buffer.append(integer: period)
        key.append(exactly: machine)
        switch self {
        case .service(let id):
            key.buffer.append(CatalogKey.service)
            key.append(id)
        case .check(let id):
            key.buffer.append(CatalogKey.check)
            key.append(id)
        }
        return key
    }
}

extension StateView {
    /// Whether the machine has lately lost a service or check with this ID, other than one at this
    /// address. The same address shows that the same program has registered again.
    /// - Parameter milliseconds: the date.
    public func remembers(
        _ item: Deregistered,
        of machine: ByteString,
        unlike address: ByteString,
        at milliseconds: Int64
    ) throws(StateError) -> Bool {
        guard let stamp = try stamp(of: item, of: machine, at: milliseconds) else { return false }
        return address.bytes.isEmpty || stamp.address != address
    }

    /// The newest stamp. The next period is searched too, since the leader's clock may be ahead.
    func stamp(of item: Deregistered, of machine: ByteString, at milliseconds: Int64)
        throws(StateError) -> ServiceStamp?
    {
        let now = Deregistered.period(at: milliseconds)
        for period in ((now - min(now, Deregistered.periodsKept))...(now + 1)).reversed() {
            if let found = try stamp(at: item.key(of: machine, in: period)) { return found }
        }
        return nil
    }

    /// The stamp of the service's last registration.
    func stamp(of service: ServiceRecord) throws(StateError) -> ServiceStamp? {
        try stamp(at: CatalogKey(CatalogKey.registration, service.node, service.definition.id))
    }

    private func stamp(at key: borrowing CatalogKey) throws(StateError) -> ServiceStamp? {
        guard let row = try get(key.span, in: tables.catalog) else { return nil }
        return try Self.decoded(row)
    }
}

extension ApplyTransaction {
    mutating func store(_ stamp: ServiceStamp, ofService id: ByteString, on node: ByteString)
        throws(StateError)
    {
        try put(stamp, CatalogKey(CatalogKey.registration, node, id), in: tables.catalog)
    }

    mutating func remember(_ item: Deregistered, of machine: ByteString, _ stamp: ServiceStamp)
        throws(StateError)
    {
        try forgetDeregistrations(count: Deregistered.reapedMax)
        try put(stamp, item.key(of: machine, in: currentPeriod), in: tables.catalog)
    }

    private var currentPeriod: UInt64 { Deregistered.period(at: entry.timeMilliseconds) }

    /// Removes a service that a command names by its node, and remembers that its machine lost it.
    mutating func withdrawService(node: ByteString, id: ByteString) throws(StateError) {
        if summary.level >= .thirteen, let service = try view.service(node: node, id: id),
            try rememberLoss(of: service)
        {
            try forgetDeregistrations(count: Deregistered.reapedMax)
        }
        try removeService(node: node, id: id)
    }

    /// Like `withdrawService`, for a check.
    mutating func withdrawCheck(node: ByteString, id: ByteString) throws(StateError) {
        if summary.level >= .thirteen, let check = try view.check(node: node, id: id)?.definition {
            let service = try view.service(node: node, id: check.serviceID)
            var machine = check.machine
            if let service { machine = try registrant(of: service) }
            if let machine {
                let stamp = ServiceStamp(ofLossAt: service?.definition.address ?? "")
                try remember(.check(id), of: machine, stamp)
            }
        }
        try removeCheck(node: node, id: id)
    }

    /// - Returns: whether it has added a row, for which the caller has to forget outdated ones.
    mutating func rememberLoss(of service: ServiceRecord) throws(StateError) -> Bool {
        guard summary.level >= .thirteen, let machine = try registrant(of: service) else {
            return false
        }
        let key = Deregistered.service(service.definition.id).key(of: machine, in: currentPeriod)
        try put(ServiceStamp(ofLossAt: service.definition.address), key, in: tables.catalog)
        return true
    }

    /// The machine that has registered the service at a server, if one is known.
    private func registrant(of service: ServiceRecord) throws(StateError) -> ByteString? {
        if let machine = service.definition.machine { return machine }
        return try view.stamp(of: service) == nil ? nil : Deregistered.machine(ofNode: service.node)
    }

    /// Deletes up to `count` outdated rows, in portions.
    mutating func forgetDeregistrations(count: Int) throws(StateError) {
        let period = currentPeriod - min(currentPeriod, Deregistered.periodsKept)
        var left = count
        while left > 0 {
            let portion = min(left, Deregistered.portionMax)
            guard try forgetDeregistrations(before: period, count: portion) == portion else {
                break
            }
            left -= portion
        }
    }

    private mutating func forgetDeregistrations(before period: UInt64, count: Int)
        throws(StateError) -> Int
    {
        let all = CatalogKey(CatalogKey.deregistration)
        var end = CatalogKey(CatalogKey.deregistration)
        end.buffer.append(integer: period)
        let first = end.span.copiedBytes()
        var outdated: [[UInt8]] = []
        try view.scan(all.span, in: tables.catalog) { key, _ throws(StateError) in
            guard key.precedes(first.rawSpan) else { return false }
            outdated.append(key.copiedBytes())
            return outdated.count < count
        }
        for key in outdated { try delete(key.rawSpan, in: tables.catalog) }
        return outdated.count
    }
}
