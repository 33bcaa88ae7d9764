internal import Bytes
internal import LogCommands

/// Rules for stored objects.
extension ApplyTransaction {
    mutating func apply(_ command: ObjectCommand) throws(StateError) -> ConsulOutcome {
        guard summary.level >= .four else { return .object(.refused(.needsLevel(summary.level))) }
        switch command {
        case .set(let object, let condition, let capacity):
            return .object(try set(object, if: condition, capacity: capacity))
        case .delete(let kind, let name, let condition):
            let record = try view.object(kind, name: name)
            guard holds(condition, for: record) else { return .object(.conditionFailed) }
            guard let record else { return .object(.done) }
            try deleteObject(record)
            if kind == .preparedQuery, summary.level >= .fifteen {
                try remember(DeletedSecretKey.hash(record.object.deletionName), in: .query)
            }
            return .object(.done)
        }
    }

    mutating func deleteObjects(ownedBy session: ByteString) throws(StateError) {
        guard summary.level >= .four, session.bytes.count <= ObjectKey.sessionBytesMax else {
            return
        }
        var owned = RowPortions(withPrefix: ObjectKey.owned(by: session), in: tables.meta)
        while let suffix = try owned.nextSuffix(in: view) {
            let key = ObjectKey.tag + suffix
            guard let row = try view.get(key.rawSpan, in: tables.meta)?.copiedBytes() else {
                throw .damaged(table: "meta", detail: "an object of session \(session) is missing")
            }
            try deleteObject(try ObjectRecord(decoding: row.rawSpan))
        }
    }

    private mutating func set(
        _ object: StoredObject,
        if condition: ObjectCondition,
        capacity: ObjectCapacity
    ) throws(StateError) -> ObjectOutcome {
        let old = try view.object(object.kind, name: object.name)
        guard holds(condition, for: old) else { return .conditionFailed }
        if old == nil, case .atMost(let countMax) = capacity,
            try view.objectTable(object.kind).count >= countMax
        {
            return .refused(.tooMany(countMax: countMax))
        }
        let created = old?.createIndex ?? entry.index
        let record = ObjectRecord(object, createIndex: created, modifyIndex: entry.index)
        if let refusal = try store(record) { return .refused(refusal) }
        if case .newest(let count) = capacity { try keepNewest(count, of: object.kind) }
        try report(.object(object.kind))
        return .done
    }

    private func holds(_ condition: ObjectCondition, for record: ObjectRecord?) -> Bool {
        switch condition {
        case .always: true
        case .index(let index):
            summary.restores.matches(index, modifyIndex: record?.modifyIndex ?? 0)
        case .alias(let alias): record.map { $0.object.alias == alias } ?? false
        }
    }

    private mutating func keepNewest(_ count: Int, of kind: ObjectKind) throws(StateError) {
        guard try view.objectTable(kind).count > count else { return }
        for name in try view.objectNamesByAge(kind).dropLast(count) {
            if let record = try view.object(kind, name: name) { try remove(record.object) }
        }
    }

    private mutating func deleteObject(_ record: ObjectRecord) throws(StateError) {
        try remove(record.object)
        try report(.object(record.object.kind))
    }
}
