import Audit
import Bytes
import LogCommands
import MetricTypes
import Replica
import ZnodeAccess
import ZooKeeperProtocol

/// Requests that go through the log. Paths and ACLs are checked when the command is applied.
extension ZooKeeperConnection {
    func write(_ request: LoggedRequest, xid: Int32, opcode: Opcode, body: RawSpan) -> FrameResult {
        do throws(JuteError) {
            switch request {
            case .create: try create(xid, opcode, body)
            case .delete: try delete(xid, body)
            case .setData: try setData(xid, body)
            case .setACL: submit(try setACL(body), xid: xid, opcode)
            case .multi: return multi(xid, body)
            case .checkNotExists: submit(try checkNotExists(body), xid: xid, opcode)
            case .removeRecursive: submit(try removeRecursive(body), xid: xid, opcode)
            case .sync: try sync(xid, body)
            case .reconfig: return try reconfigure(xid, body)
            case .closeSession: submit(CloseSession().encode(session.header), xid: xid, opcode)
            }
            return .handled
        } catch {
            return refuse(xid, opcode, .marshallingError)
        }
    }

    /// Sends a command to the log; its outcome comes by `completed`.
    /// - Parameter path: for reports; if it is empty, they decode the command.
    func submit(
        _ command: [UInt8],
        xid: Int32,
        _ opcode: Opcode,
        path: RawSpan = RawSpan(),
        detail: RequestPipeline.Request.Detail = .none
    ) {
        let queuesPath = (1...PathQueue.pathBytesMax).contains(path.byteCount)
        let request = RequestPipeline.Request(
            xid: xid,
            opcode: opcode,
            startMicroseconds: input.arrivedAt,
            detail: detail,
            commandBytes: command.count,
            payload: loop.audit != nil || !queuesPath && loop.watch.isOn ? command : nil,
            isTraced: loop.watch.isTracing && loop.sampler.takes()
        )
        loop.usage.writes.add(bytes: command.count)
        let tag = append(request, path: path.extracting(first: queuesPath ? path.byteCount : 0))
        replica.propose(command, from: slot, tag: tag)
    }

    /// Responds with an error, once no earlier request is in work.
    func refuse(_ xid: Int32, _ opcode: Opcode, _ code: ErrorCode) -> FrameResult {
        guard pipeline.isEmpty else { return .wait }
        auditRefusal(opcode, code: code)
        write { out in
            out.plain(ReplyHeader(xid: xid, zxid: loop.snapshotZxid, error: code.rawValue))
        }
        countSent(ReplyHeader.frameBytes)
        return .handled
    }

    // MARK: Commands

    private func create(_ xid: Int32, _ opcode: Opcode, _ body: RawSpan) throws(JuteError) {
        var reader = JuteReader(body)
        let record = try CreateRecord(&reader, hasTimeToLive: opcode == .createTTL)
        let acl =
            record.isOpen
            ? ACLCodec.open
            : ACLCodec.encode(authentication.lists.provable(try record.decodedACL()))
        var options = loop.settings.writes.createOptions(flags: record.flags, at: loop.level)
        if opcode == .createIfNotExists { options.insert(.keepsExisting) }
        let command = ZnodeEncoder.create(
            session.header,
            identities: authentication.identities,
            path: record.path,
            data: record.data,
            acl: acl.rawSpan,
            flags: record.flags,
            request: record.request(opcode),
            options: options
        )
        submit(command, xid: xid, opcode, path: record.path)
    }

    private func delete(_ xid: Int32, _ body: RawSpan) throws(JuteError) {
        var reader = JuteReader(body)
        let record = try VersionedPathRecord(&reader)
        let command = ZnodeEncoder.delete(
            session.header,
            identities: authentication.identities,
            path: record.path,
            version: record.version
        )
        submit(command, xid: xid, .delete, path: record.path)
    }

    private func setData(_ xid: Int32, _ body: RawSpan) throws(JuteError) {
        var reader = JuteReader(body)
        let record = try SetDataRecord(&reader)
        let command = ZnodeEncoder.setData(
            session.header,
            identities: authentication.identities,
            path: record.path,
            data: record.data,
            version: record.version,
            conditions: loop.settings.writes.conditions(at: loop.level)
        )
        submit(command, xid: xid, .setData, path: record.path)
    }

    private func setACL(_ body: RawSpan) throws(JuteError) -> [UInt8] {
        var reader = JuteReader(body)
        let record = try SetACLRecord(&reader)
        let operation = SetACLOperation(
            path: ByteString(copying: record.path),
            acl: authentication.lists.provable(record.acl),
            version: record.version
        )
        return Command.setACL(operation, authentication.identities).encode(session.header)
    }

    /// The log has it only as a step of a multi.
    private func checkNotExists(_ body: RawSpan) throws(JuteError) -> [UInt8] {
        var reader = JuteReader(body)
        let step = MultiOperation.checkMissing(try CheckOperation(&reader))
        return Command.multi([step], authentication.identities).encode(session.header)
    }

    private func removeRecursive(_ body: RawSpan) throws(JuteError) -> [UInt8] {
        var reader = JuteReader(body)
        let operation = limits.limited(try DeleteTreeOperation(&reader))
        return Command.deleteZnodeTree(operation, authentication.identities).encode(session.header)
    }

    /// Waits until this node has applied everything that is committed by now.
    private func sync(_ xid: Int32, _ body: RawSpan) throws(JuteError) {
        var reader = JuteReader(body)
        let path = try reader.textOrEmpty().copiedBytes()
        let request = RequestPipeline.Request(
            xid: xid,
            opcode: .sync,
            startMicroseconds: input.arrivedAt,
            detail: .path(path)
        )
        replica.barrier(from: slot, tag: append(request))
    }
}
