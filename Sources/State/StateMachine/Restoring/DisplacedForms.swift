internal import Bytes
internal import LMDB
internal import LogCommands

/// The row of a token or another ACL object, as far as a later restore must know it.
///
/// A restore removes the objects that its snapshot lacks, and with them their changes, which may be
/// revocations. A second snapshot could bring back an earlier form. So from level 14 on the cluster
/// remembers the last form of each changed object that a restore removes, in two neighbouring slots
/// of `DeletedSecretRing.object`, and its servers refuse a snapshot that has another form.
struct ObjectForm {
    let key: [UInt8]
    let isChanged: Bool
    private let definition: [UInt8]

    /// Returns nil if the row does not begin with its two indexes.
    init?(key: [UInt8], row: [UInt8]) {
        var reader = SpanReader(row.rawSpan)
        guard let created = try? reader.varint(), let modified = try? reader.varint() else {
            return nil
        }
        self.key = key
        isChanged = modified > created
        definition = reader.rest().copiedBytes()
    }

    /// Like an `ACLObjectKind.deletionName`, these cannot be a token's secret.
    fileprivate var keyHash: [UInt8] { DeletedSecretKey.hash(ByteString([0, 0xFE] + key)) }
    fileprivate var formHash: [UInt8] {
        DeletedSecretKey.hash(ByteString([0, 0xFF] + keyHash + definition))
    }
}

extension StateView {
    /// The number of a snapshot's objects that a restore has removed from this state in another
    /// form, and that were not deleted.
    func countDisplaced(of saved: borrowing StateView) throws(StateError) -> Int {
        var count = 0
        for prefix in LaterRights.prefixes {
            var rows = RowPortions(withPrefix: prefix, in: saved.tables.meta)
            while let (key, row) = try rows.next(in: saved) {
                guard let form = ObjectForm(key: key, row: row),
                    let slot = try slot(of: form.keyHash), try metaRow(key) == nil,
                    try !isDeleted(key: key, row: row)
                else { continue }
                let next = try self.slot(of: form.formHash).map { $0 + 1 }
                if next.map({ $0 % DeletedSecretRing.object.capacity }) != slot { count += 1 }
            }
        }
        return count
    }

    private func slot(of hash: [UInt8]) throws(StateError) -> UInt64? {
        try metaRow(DeletedSecretKey.goneTag + hash)?.dropFirst().reduce(0) { $0 << 8 | UInt64($1) }
    }

    private func isDeleted(key: [UInt8], row: [UInt8]) throws(StateError) -> Bool {
        if key.starts(with: TokenKey.tag) {
            return try isDeleted(secret: TokenRecord(decoding: row.rawSpan).definition.secret)
        }
        let name = key.dropFirst(ACLKey.tag.count)
        guard let kind = name.first.flatMap(ACLObjectKind.init(rawValue:)) else { return false }
        return try hasDeleted(secret: kind.deletionName(of: ByteString(Array(name.dropFirst()))))
    }

    /// The key of each changed object, followed by the hashes of its form and its key.
    func changedForms(beside environment: Environment) throws(StateError) -> SpillList {
        let forms = SpillList(beside: environment)
        for prefix in LaterRights.prefixes {
            var rows = RowPortions(withPrefix: prefix, in: tables.meta)
            while let (key, row) = try rows.next(in: self) {
                guard let form = ObjectForm(key: key, row: row), form.isChanged else { continue }
                for part in [form.key, form.formHash, form.keyHash] { try forms.add(part) }
            }
        }
        return forms
    }
}

extension ApplyTransaction {
    /// Remembers those of the `changedForms` that the restored rows lack.
    mutating func rememberDisplaced(_ forms: SpillList) throws(StateError) {
        for position in stride(from: 0, to: forms.count, by: 3) {
            guard try view.metaRow(forms[position]) == nil else { continue }
            try remember(forms[position + 1], in: .object)
            try remember(forms[position + 2], in: .object)
        }
    }
}
