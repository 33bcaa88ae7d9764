internal import Bytes
internal import LMDB
internal import LogCommands

/// What a later state has made of a snapshot's tokens and other ACL objects. Any change may be a
/// revocation, even a new link to a policy that denies. So from level 14 on a restore keeps the
/// later version of each object, with what it links to, and brings back none that was deleted.
///
/// Level 14 applies these rules in the log (`Legacy/AppliedRights`), where they must not change.
struct LaterRights {
    private let descent: Descent
    /// Gets the names of the objects that differ, unless it is nil.
    var report: RestoreReport?
    /// Each object's `ACLObjectKind`, followed by its ID.
    fileprivate let deleted: SpillList
    /// Each object's kind, followed by its later row.
    fileprivate let changed: SpillList
    /// The same for the policies and roles that the later versions link to.
    fileprivate let linked: SpillList
    fileprivate let tokens: SpillList
    private var linkedKeys: Set<[UInt8]> = []
    /// How many objects the snapshot alone would set back, apart from deleted tokens.
    private(set) var differenceCount = 0
    /// Whether one of the snapshot's management tokens is none any longer.
    private(set) var demotesManagement = false

    /// The prefixes of the rows in `meta` that `compare` reads.
    static let prefixes = [ACLKey.tag, TokenKey.tag]

    init(_ descent: Descent, beside environment: Environment) {
        self.descent = descent
        (deleted, changed) = (SpillList(beside: environment), SpillList(beside: environment))
        (linked, tokens) = (SpillList(beside: environment), SpillList(beside: environment))
    }

    /// Compares all objects of a snapshot's state.
    mutating func compare(_ saved: borrowing StateView, with later: borrowing StateView)
        throws(StateError)
    {
        for prefix in Self.prefixes {
            var rows = RowPortions(withPrefix: prefix, in: saved.tables.meta)
            while let (key, row) = try rows.next(in: saved) { try compare(key, row, with: later) }
        }
    }

    /// Compares a row of a snapshot's `meta`. A malformed one is skipped, since an error would stop
    /// every member.
    mutating func compare(_ key: [UInt8], _ row: [UInt8], with later: borrowing StateView)
        throws(StateError)
    {
        if key.starts(with: TokenKey.tag), let token = try? TokenRecord(decoding: row.rawSpan) {
            return try compare(token, with: later)
        }
        guard key.starts(with: ACLKey.tag),
            let kind = key.dropFirst(ACLKey.tag.count).first.flatMap(ACLObjectKind.init(rawValue:)),
            let record = try? ACLObjectRecord(kind, decoding: row.rawSpan)
        else { return }
        switch record {
        case .policy(let saved): try compare(saved, with: later)
        case .role(let saved): try compare(saved, with: later)
        case .authMethod(let saved): try compare(saved, with: later)
        case .bindingRule(let saved): try compare(saved, with: later)
        }
    }

    private mutating func compare<Object: ACLObject>(
        _ saved: ACLRecord<Object>,
        with later: borrowing StateView
    ) throws(StateError) {
        let (kind, id) = (Object.kind, saved.definition.id)
        let isRemembered = try later.hasDeleted(secret: kind.deletionName(of: id))
        let mayBeGone = descent.deletesObjects || isRemembered
        guard let present = try later.storedObject(Object.self, id: id) else {
            guard mayBeGone else { return }
            let isSure = descent.lineage == .direct || isRemembered
            note(isSure ? .deleted : .doubted, saved.definition)
            return try deleted.add([kind.rawValue] + id.bytes)
        }
        let isSame = present.createIndex == saved.createIndex
        guard isSame ? present.modifyIndex > saved.modifyIndex : mayBeGone else { return }
        if present.definition != saved.definition { note(.changed, saved.definition) }
        try changed.add(Self.row(of: present))
        if let role = present.definition as? RoleDefinition { try link(role.links, in: later) }
    }

    private mutating func note<Object: ACLObject>(_ fate: RestoreReport.Fate, _ object: Object) {
        differenceCount += 1
        let kind =
            switch Object.kind {
            case .policy: "policy"
            case .role: "role"
            case .authMethod: "auth method"
            case .bindingRule: "binding rule"
            }
        report?.add(fate, kind, Object.kind == .bindingRule ? object.id : object.name)
    }

    /// A token is known by its secret, which may have been given to a new token since.
    private mutating func compare(_ saved: TokenRecord, with later: borrowing StateView)
        throws(StateError)
    {
        let secret = saved.definition.secret
        guard let present = try later.token(secret: secret) else { return }
        let isRemembered = try later.hasDeleted(secret: secret)
        let isSame =
            present.createIndex == saved.createIndex
            && present.definition.accessor == saved.definition.accessor
        let mayBeGone = descent.deletes(saved.definition) || isRemembered
        guard isSame ? present.modifyIndex > saved.modifyIndex : mayBeGone else { return }
        if present.definition != saved.definition {
            differenceCount += 1
            report?.add(.changed, "token", saved.definition.accessor)
        }
        if saved.isManagement, !present.isManagement { demotesManagement = true }
        var writer = ByteWriter(reserving: 256)
        present.encode(into: &writer)
        try tokens.add(writer.bytes)
        try link(present.definition.links, in: later)
    }

    private mutating func link(_ links: TokenLinks, in later: borrowing StateView)
        throws(StateError)
    {
        for id in links.policies { _ = try link(PolicyDefinition.self, id: id, in: later) }
        for id in links.roles {
            guard let role = try link(RoleDefinition.self, id: id, in: later) else { continue }
            for id in role.policies { _ = try link(PolicyDefinition.self, id: id, in: later) }
        }
    }

    /// - Returns: the object, if it exists and was not linked before.
    private mutating func link<Object: ACLObject>(
        _ type: Object.Type,
        id: ByteString,
        in later: borrowing StateView
    ) throws(StateError) -> Object? {
        let key = [Object.kind.rawValue] + id.bytes
        guard !linkedKeys.contains(key), let record = try later.storedObject(type, id: id) else {
            return nil
        }
        linkedKeys.insert(key)
        try linked.add(Self.row(of: record))
        return record.definition
    }

    private static func row<Object: ACLObject>(of record: ACLRecord<Object>) -> [UInt8] {
        var writer = ByteWriter(reserving: 256)
        writer.integer(Object.kind.rawValue)
        record.encode(into: &writer)
        return writer.bytes
    }
}

extension ApplyTransaction {
    /// Repeats the later changes in the snapshot's rows.
    mutating func reinstate(_ rights: LaterRights) throws(StateError) {
        for entry in rights.deleted {
            guard let kind = ACLObjectKind(rawValue: entry[0]) else { continue }
            _ = try apply(ACLCommand.delete(kind, id: ByteString(Array(entry.dropFirst()))))
        }
        // All former names go first, since two objects may have exchanged theirs.
        for entry in rights.changed { try write(entry, removes: true) }
        for entry in rights.changed { try write(entry) }
        for entry in rights.linked { try write(entry) }
        for row in rights.tokens { try keep(KeptToken(try TokenRecord(decoding: row.rawSpan))) }
    }

    private mutating func write(_ entry: [UInt8], removes: Bool = false) throws(StateError) {
        guard let kind = ACLObjectKind(rawValue: entry[0]) else { return }
        let row = Array(entry.dropFirst())
        switch try ACLObjectRecord(kind, decoding: row.rawSpan) {
        case .policy(var record):
            record.definition.name = try freeName(for: record.definition)
            try write(record, removes: removes)
        case .role(var record):
            record.definition.name = try freeName(for: record.definition)
            try write(record, removes: removes)
        case .authMethod(let record): try write(record, removes: removes)
        case .bindingRule(let record): try write(record, removes: removes)
        }
    }

    /// Adds the object if it is missing, or removes the one with its ID.
    private mutating func write<Object: ACLObject>(_ record: ACLRecord<Object>, removes: Bool)
        throws(StateError)
    {
        let id = record.definition.id
        if removes {
            try remove(Object.self, id: id)
        } else if try view.storedObject(Object.self, id: id) == nil {
            _ = try store(object: record.definition, created: min(record.createIndex, entry.index))
        }
    }
}
