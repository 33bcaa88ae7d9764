internal import Bytes
internal import LogCommands

extension StateView {
    /// The ensemble, or nil until a member has described itself, which a single node without
    /// settings never does.
    public var ensemble: Ensemble? {
        get throws(StateError) {
            let key = Ensemble.key
            guard let span = try get(key.rawSpan, in: tables.meta) else { return nil }
            do throws(BytesError) { return try Ensemble(decoding: span) } catch {
                throw .damaged(table: "meta", detail: "ensemble: \(error)")
            }
        }
    }

    /// Whether the request's client may write to /zookeeper/config now.
    public func allows(_ request: Reconfiguration) throws(StateError) -> Bool {
        let path = Array(Ensemble.path.utf8)
        guard let config = try znode(path.rawSpan) else { return false }
        return try allows(.write, config.acl, request.identities, request.header.client)
    }
}

/// Rules for the ensemble, and for /zookeeper/config, whose data derives from it.
extension ApplyTransaction {
    private static let configPath = ByteString(Ensemble.path)

    mutating func apply(_ command: EnsembleCommand) throws(StateError) -> Outcome {
        guard summary.level >= .four else { return .znode(.failed(.unimplemented)) }
        var ensemble = try view.ensemble ?? Ensemble()
        switch command {
        case .describe(let description):
            let isMember = try view.members.contains {
                $0.node == description.node && !$0.name.bytes.isEmpty
            }
            guard isMember else { return .member(.removed) }
        case .reconfigure(_, let version, let identities):
            if let error = try sessionError() { return .znode(.failed(error)) }
            guard version == ensemble.version else { return .znode(.failed(.badVersion)) }
            guard try allows(.write, try configRecord().acl, identities.encoded.rawSpan) else {
                return .znode(.failed(.noAuth))
            }
        case .setRole, .setAway, .setReplaced:
            guard !ensemble.entries.isEmpty else { return .none }
        }
        if let holder = ensemble.apply(command, at: entry.index) {
            return .member(.nameTaken(by: holder))
        }
        try store(ensemble)
        try report(.member)
        guard case .reconfigure(_, _, let identities) = command else {
            try publishEnsemble()
            return .none
        }
        try publishEnsemble(by: identities)
        return .znode(.stat(try configRecord().stat))
    }

    mutating func removeFromEnsemble(member node: UInt64) throws(StateError) {
        guard var ensemble = try view.ensemble else { return }
        ensemble.remove(member: node, at: entry.index)
        try store(ensemble)
        try publishEnsemble()
    }

    /// Deletes the ensemble before this state starts a new cluster, whose clients must not be sent
    /// to the old servers.
    mutating func forgetEnsemble() throws(StateError) {
        guard try view.ensemble != nil else { return }
        let key = Ensemble.key
        _ = try delete(key.rawSpan, in: tables.meta)
        // No entry is being applied, so the znode keeps the index and time of its last change.
        let record = try configRecord()
        (entry.index, entry.header.timeMilliseconds) = (record.mzxid, record.mtimeMilliseconds)
        try publishEnsemble()
    }

    /// Writes the ensemble's text to /zookeeper/config, if it differs.
    mutating func publishEnsemble(by identities: IdentityList = .none) throws(StateError) {
        let text = Array((try view.ensemble?.text ?? "").utf8)
        var key = KeyBuffer()
        let path = Self.configPath
        appendKey(path.bytes.rawSpan, to: &key)
        guard try storedData(at: key.span) != text else { return }
        var record = try configRecord()
        record.version = -1
        try replaceData(
            of: &record,
            with: text.rawSpan,
            path: path.bytes.rawSpan,
            key: key.span,
            identities: identities.encoded.rawSpan
        )
    }

    private func storedData(at key: RawSpan) throws(StateError) -> [UInt8] {
        var stored = ByteWriter()
        let view = self.view
        if let znode = try view.znode(storedAt: key) {
            try view.forEachDataPiece(of: znode) { stored.append($0) }
        }
        return stored.bytes
    }

    private mutating func configRecord() throws(StateError) -> ZnodeRecord {
        var key = KeyBuffer()
        let path = Self.configPath
        appendKey(path.bytes.rawSpan, to: &key)
        guard let record = try znodeRecord(key.span) else {
            throw .damaged(table: "znodes", detail: "\(path) is missing")
        }
        return record
    }

    private mutating func store(_ ensemble: Ensemble) throws(StateError) {
        var writer = takeWriter()
        ensemble.encode(into: &writer)
        let key = Ensemble.key
        try put(key.rawSpan, writer.bytes.rawSpan, in: tables.meta)
        giveBack(writer)
    }
}
