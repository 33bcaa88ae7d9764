import Bytes
import LogCommands
import StateMachine
import ZooKeeperProtocol

/// The bytes of a ZooKeeper connection, split into frames as by the server. Every frame is parsed
/// both as a connect request and as another request.
package enum ZooKeeperFrameEntry {
    package static func run(_ input: [UInt8]) {
        var rest = input[...]
        while rest.count >= 4 {
            let length = rest.prefix(4).reduce(0) { $0 << 8 | Int($1) }
            guard length <= rest.count - 4 else { break }
            frame(Array(rest.dropFirst(4).prefix(length)))
            rest = rest.dropFirst(4 + length)
        }
        frame(input)
        if input.count >= 4 {
            _ = FourLetterWord(code: input.prefix(4).reduce(0) { $0 << 8 | UInt32($1) })
        }
    }

    private static func frame(_ bytes: [UInt8]) {
        connect(bytes)
        var reader = JuteReader(bytes.rawSpan)
        // Invalid requests are rejected; only a trap is a bug.
        guard (try? RequestHeader(&reader)) != nil, bytes.count >= 8 else { return }
        let type = bytes[4..<8].reduce(Int32(0)) { $0 << 8 | Int32($1) }
        guard let opcode = Opcode(rawValue: type) else { return }
        try? body(opcode, Array(bytes.dropFirst(RequestHeader.byteCount)))
    }

    private static func connect(_ bytes: [UInt8]) {
        _ = try? ConnectReply(bytes.rawSpan)
        guard let request = try? ConnectRequest(bytes.rawSpan) else { return }
        var writer = ByteWriter()
        request.encodeFrame(into: &writer)
        let again = try? ConnectRequest(Array(writer.bytes.dropFirst(4)).rawSpan)
        precondition(again == request, "a connect request does not come back")
    }

    /// What the leader makes of it can be read again, as Curator must.
    private static func reconfigure(_ record: ReconfigRecord) {
        let request = Reconfiguration(
            joining: record.joining,
            leaving: record.leaving,
            members: record.members
        )
        _ = try? request.command(for: Ensemble(), synced: [])
        for text in [record.joining, record.members] {
            guard let servers = try? EnsembleServer.list(parsing: text ?? "") else { continue }
            let written = servers.map(\.line).joined(separator: "\n")
            let again = try? EnsembleServer.list(parsing: written)
            precondition(again == servers, "a server's line does not come back")
        }
    }

    private static func body(_ opcode: Opcode, _ bytes: [UInt8]) throws(JuteError) {
        var reader = JuteReader(bytes.rawSpan)
        switch opcode {
        case .create, .create2, .createContainer, .createTTL, .createIfNotExists:
            let record = try CreateRecord(&reader, hasTimeToLive: opcode == .createTTL)
            _ = record.copiedData()
            _ = record.isOpen
            _ = try record.decodedACL()
        case .delete, .check, .checkNotExists: _ = try VersionedPathRecord(&reader)
        case .removeRecursive: _ = try DeleteTreeOperation(&reader)
        case .filteredList:
            _ = try PathWatchRecord(&reader)
            _ = try ChildFilter(&reader)
        case .exists, .getData, .getChildren, .getChildren2: _ = try PathWatchRecord(&reader)
        // The data may be a quota's.
        case .setData: _ = QuotaFigures(text: try SetDataRecord(&reader).copiedData() ?? [])
        case .setACL: _ = try SetACLRecord(&reader)
        case .multi: _ = try MultiRecord(&reader)
        case .addWatch, .checkWatches, .removeWatches: _ = try PathNumberRecord(&reader)
        case .auth: _ = try AuthRecord(&reader)
        case .reconfig: reconfigure(try ReconfigRecord(&reader))
        case .setWatches, .setWatches2:
            _ = try SetWatchesRecord(&reader, hasPersistent: opcode == .setWatches2)
        default: _ = ZnodePath.isRoot(try reader.text())
        }
    }
}
