internal import Bytes
internal import LogCommands

extension StateView {
    /// The inconsistencies between stored objects, their aliases, their sessions and their counts.
    func objectFlaws() throws(StateError) -> [StateFlaw] {
        var texts: [String] = []
        var references = 0
        for kind in ObjectKind.allCases {
            let table = try objectTable(kind)
            var count = 0
            let prefix = ObjectKey.object(kind, "")
            try scan(prefix.rawSpan, in: tables.meta) { _, value throws(StateError) in
                let record = try ObjectRecord(decoding: value)
                texts += try flaws(of: record, in: table)
                references += ObjectKey.references(to: record.object).count
                count += 1
                return true
            }
            if count != table.count {
                texts.append("\(count) objects of kind \(kind), \(table.count) expected")
            }
        }
        var found = 0
        for tag in [ObjectKey.aliasTag, ObjectKey.ownerTag] {
            try scan(tag.rawSpan, in: tables.meta) { _, _ in
                found += 1
                return true
            }
        }
        if found != references {
            texts.append("\(found) aliases and owners of objects, \(references) expected")
        }
        return texts.map { StateFlaw("meta", $0) }
    }

    private func flaws(
        of record: ObjectRecord,
        in table: ObjectTable
    ) throws(StateError) -> [String] {
        let object = record.object
        let name = "\(object.kind) \(object.name)"
        var texts: [String] = []
        if record.modifyIndex > table.index { texts.append("\(name) is newer than its table") }
        if !object.session.bytes.isEmpty, try consulSession(object.session) == nil {
            texts.append("\(name) is owned by missing session \(object.session)")
        }
        for (key, value) in ObjectKey.references(to: object) {
            if let span = try get(key.rawSpan, in: tables.meta), span.copiedBytes() == value {
                continue
            }
            texts.append("\(name) is missing from the index of aliases or owners")
        }
        return texts
    }
}
