internal import Bytes
internal import LogCommands

/// Caches shared by one entry's operations, and a count of its work on access lists.
/// `EntryWork` counts the rows.
struct ZnodeWork {
    fileprivate var access: AccessCheck?
    /// The IDs of the access lists that the entry has stored, keyed by the client's encoding.
    fileprivate var lists: [[UInt8]: ACLID]?
    var quotas: QuotaSearch?
    /// The work so far. A step is about as much as reading a row.
    fileprivate var steps = 0

    /// The limit for one entry's work, from level 6 on. These numbers decide outcomes, so they
    /// change only with a level.
    fileprivate static let stepsMax = 500_000
    static let stepsPerRemoval = 4
    /// Expanding `auth` costs a step for this many bytes that it adds to a list.
    fileprivate static let addedBytesPerStep = 2
}

/// A valid access list of a create or a setACL.
enum GivenList {
    case stored(ACLID)
    case pending([ACLEntry])
}

extension ApplyTransaction {
    /// Whether the entry must fail instead of doing more.
    var hasDoneTooMuch: Bool {
        let steps = entry.znodes.steps + (entry.znodes.access?.steps ?? 0)
        return steps > ZnodeWork.stepsMax && summary.level >= .six
    }

    /// Levels below 12 have no `EntryWork`, and count the rows of two rules here instead.
    mutating func countBelowLevelTwelve(steps: Int) {
        if summary.level < .twelve { entry.znodes.steps += steps }
    }

    /// Whether the entry's client has any of the `wanted` permissions under this ACL.
    mutating func allows(
        _ wanted: Permissions,
        _ acl: ACLID,
        _ identities: RawSpan
    ) throws(StateError) -> Bool {
        if acl == .open { return true }
        var check = try accessCheck(identities)
        // Dropping this reference lets `check` update its cache without copying it.
        entry.znodes.access = nil
        let verdict = try check.allows(wanted, by: acl, in: view)
        entry.znodes.access = check
        return verdict
    }

    mutating func accessCheck(_ identities: RawSpan) throws(StateError) -> AccessCheck {
        if let known = entry.znodes.access { return known }
        do throws(BytesError) {
            var reader = SpanReader(identities)
            let list = try IdentityList(from: &reader)
            let check = AccessCheck(identities: list, client: entry.header.client)
            entry.znodes.access = check
            return check
        } catch {
            throw undecodable(error)
        }
    }

    /// Decodes a client's list. Returns nil if it is invalid, which ZooKeeper reports before a
    /// missing right.
    mutating func givenList(
        _ encoded: RawSpan,
        _ identities: RawSpan
    ) throws(StateError) -> GivenList? {
        let open = ACLCodec.open
        if encoded.hasSameBytes(as: open.rawSpan) { return .stored(.open) }
        if let id = entry.znodes.lists?[encoded.copiedBytes()] { return .stored(id) }
        let entries: [ACLEntry]
        do throws(BytesError) { entries = try ACLCodec.decodeAll(encoded) } catch {
            throw undecodable(error)
        }
        guard try accessCheck(identities).rules.accept(entries, at: summary.level) else {
            return nil
        }
        if summary.level >= .six { return .pending(entries) }
        // Below level 6, a refused request stores its list too.
        return .stored(try store(.pending(entries), encoded: encoded, identities))
    }

    /// Expands and interns a list. From level 6 on, only an operation that has passed its checks
    /// does so.
    mutating func store(
        _ given: GivenList,
        encoded: RawSpan,
        _ identities: RawSpan
    ) throws(StateError) -> ACLID {
        switch given {
        case .stored(let id): return id
        case .pending(let entries):
            let list = try accessCheck(identities).rules.expanded(entries, at: summary.level)
            if list == [.open] { return .open }
            let worldReads = list.contains {
                $0.identity == .anyone && $0.permissions.contains(.read)
            }
            let bytes = ACLCodec.encode(list)
            let id = try intern(bytes.rawSpan, worldReads: worldReads)
            try markUsed(id)
            let added = max(0, bytes.count - encoded.byteCount)
            entry.znodes.steps += added / ZnodeWork.addedBytesPerStep
            entry.znodes.lists?[encoded.copiedBytes()] = id
            return id
        }
    }

    /// Turns on the cache by which a multi's operations expand equal lists only once.
    mutating func shareLists() { entry.znodes.lists = [:] }
}
