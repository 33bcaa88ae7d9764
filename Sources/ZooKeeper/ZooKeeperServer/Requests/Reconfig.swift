import Audit
import Bytes
import LogCommands
import NIOCore
import Replica
package import StateMachine
import ZnodeAccess
import ZooKeeperProtocol

/// How a node with `reconfigEnabled` passes reconfigs on.
package struct ReconfigSettings: Sendable {
    /// Has the leader perform the request, and calls the handler once, on any thread: with nil if
    /// it is not known whether the reconfig takes effect.
    package typealias Reconfigure =
        @Sendable (Reconfiguration, @escaping @Sendable (ReconfigurationResult?) -> Void) -> Void

    let votersMin: Int
    private let skipsACL: Bool
    let reconfigure: Reconfigure

    package init(allowsSingleVoter: Bool, skipsACL: Bool, reconfigure: @escaping Reconfigure) {
        votersMin = allowsSingleVoter ? 1 : 2
        self.skipsACL = skipsACL
        self.reconfigure = reconfigure
    }

    /// The entry carries the right, so that all members decide alike whatever their settings are.
    func identities(of client: IdentityList) -> IdentityList {
        guard skipsACL else { return client }
        return IdentityList(client.identities + [Identity(scheme: "super", id: "skipACL")])
    }
}

/// Holds the leader's response to a reconfig until the request's turn has come.
final class PendingReconfig {
    /// Nil: it is not known whether the reconfig takes effect.
    fileprivate(set) var result: ReconfigurationResult?
    private let record: ReconfigRecord

    fileprivate init(_ record: ReconfigRecord) { self.record = record }

    func describe(in event: inout AuditEvent) {
        event.object = Ensemble.path
        event.details["joining"] = record.joining
        event.details["leaving"] = record.leaving
        event.details["members"] = record.members
    }

    /// What the barrier that follows the leader's response stands for.
    func completion(at index: UInt64) -> Completion {
        switch result {
        case nil: .refused(.timedOut)
        case .failed(let error)?: .applied(index: index, .znode(.failed(error)))
        case .done(_, let stat)?: .applied(index: index, .znode(.stat(stat)))
        }
    }
}

extension ZooKeeperConnection {
    /// The leader decides and proposes it. A barrier follows, so that this node shows the new
    /// /zookeeper/config, and has fired its watches, before the response leaves.
    func reconfigure(_ xid: Int32, _ body: RawSpan) throws(JuteError) -> FrameResult {
        var reader = JuteReader(body)
        let record = try ReconfigRecord(&reader)
        guard let settings = loop.settings.reconfig else {
            return refuse(xid, .reconfig, .reconfigDisabled)
        }
        guard body.byteCount <= Reconfiguration.textBytesMax else {
            return refuse(xid, .reconfig, .badArguments)
        }
        guard pipeline.isEmpty else { return .wait }
        var request = Reconfiguration(
            joining: record.joining,
            leaving: record.leaving,
            members: record.members
        )
        (request.version, request.votersMin) = (record.configurationID, settings.votersMin)
        request.header = session.header
        request.identities = settings.identities(of: authentication.identities)
        let pending = PendingReconfig(record)
        let tag = append(
            RequestPipeline.Request(
                xid: xid,
                opcode: .reconfig,
                startMicroseconds: input.arrivedAt,
                detail: .reconfig(pending)
            )
        )
        let bound = NIOLoopBound((connection: self, pending: pending), eventLoop: loop.eventLoop)
        settings.reconfigure(request) { result in
            bound.eventLoop.execute {
                let (connection, pending) = bound.value
                // A closed connection has no requests.
                guard !connection.pipeline.isEmpty else { return }
                pending.result = result
                connection.replica.barrier(from: connection.slot, tag: tag)
            }
        }
        return .handled
    }
}

extension ReplyBuffer {
    /// The response to setData or setACL; that to a reconfig is getData's.
    mutating func stat(_ header: ReplyHeader, _ stat: Stat, for request: RequestPipeline.Request) {
        guard case .reconfig(let pending) = request.detail,
            case .done(let text, _)? = pending.result
        else { return self.stat(header, stat) }
        data(header, text.rawSpan, isNull: false, stat)
    }
}
