import Clocks
import LogCommands
import Logging
import MetricTypes
import Replica
import StateMachine
import ZooKeeperProtocol

/// Responds to the requests that the log has completed, in the order of their arrival.
extension ZooKeeperConnection {
    func complete(_ tag: UInt32, _ completion: Completion) {
        guard case .respond(let request) = writes.pipeline.completed(tag, completion) else {
            return
        }
        respond(to: request, completion)
        respondToCompleted()
    }

    func respondToCompleted() {
        while let next = writes.pipeline.nextCompleted() {
            respond(to: next.request, next.completion)
        }
    }

    private func respond(to request: RequestPipeline.Request, _ completion: Completion) {
        if case .reconfig = request.opcode, case .reconfig(let pending) = request.detail,
            case .barrier(let index) = completion
        {
            return respond(to: request, pending.completion(at: index))
        }
        if loop.watch.isOn { meter.report(request, completion, paths: writes.pipeline.paths) }
        if loop.audit != nil { client.audit.write(request, completion) }
        guard state.acceptsResponses else { return }
        let before = output.unsentBytes
        let zxid: Int64?
        let action: ResponseAction
        switch completion {
        case .applied(let index, let outcome):
            let index = Int64(bitPattern: index)
            zxid = index
            if case .znode(.sessionAttached) = outcome { loop.usage.resumedSessions += 1 }
            action = output.write { out in out.respond(to: request, outcome, zxid: index) }
        case .barrier(let index):
            // The zxid must not be lower than one that the client has already seen.
            let index = max(Int64(bitPattern: index), meter.statistics.lastZxid)
            zxid = index
            action = output.write { out in out.respond(toSync: request, zxid: index) }
        case .refused(let refusal):
            let index = Int64(bitPattern: output.arrears?.zxid ?? replica.deliveredIndex)
            zxid = nil
            action = output.write { out in out.respond(to: request, refusal, zxid: index) }
        }
        perform(action)
        let bytes = output.unsentBytes - before
        guard bytes > 0 else { return }
        meter.recordReply(zxid: zxid, at: MonotonicTime(truncating: replica.deliveredAt))
        meter.measure(request, sentBytes: bytes, paths: writes.pipeline.paths)
        // The reply to a connect request has been counted already.
        if case .createSession = request.opcode { return }
        meter.countSent(bytes)
    }

    private func perform(_ action: ResponseAction) {
        switch action {
        case .none: return
        case .attachSession(let timeout): attachSession(timeoutMilliseconds: timeout)
        case .refuseSession: refuseSession()
        case .closeWhenSent(let reason): closeWhenSent(reason)
        case .logRestoreDelay: logRestoreDelay()
        case .drop: drop(.failed)
        }
    }

    private func logRestoreDelay() {
        guard let omitted = loop.delayLines.admit(now: loop.now.millisecondsSinceBoot) else {
            return
        }
        loop.logger.warning(
            "refused an ephemeral znode with ConnectionLoss, because the cluster was just restored",
            metadata: [
                "advice": "wait; the minute after a restore lets the holders of lost locks stop",
                "omitted": "\(omitted)",
            ]
        )
    }
}
