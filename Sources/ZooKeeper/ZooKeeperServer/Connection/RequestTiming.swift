import Bytes
import LogCommands
import MetricTypes
import Replica
import StateMachine
import ZooKeeperProtocol

/// How long requests took: for the metrics, and reports of those that were slow or are traced.
extension ZooKeeperConnection {
    func measure(_ request: RequestPipeline.Request) {
        let time = replica.deliveredAt
        let took = UInt64(max(0, time - request.startMicroseconds))
        loop.update(deliveredAt: time)
        loop.times.writes.add(took)
        recordLatency(UInt32(clamping: took / 1_000))
    }

    /// Reads that arrived together are measured together; one that had to wait for writes counts
    /// from its arrival.
    /// - Parameter frames: the requests that were handled, with writes among them.
    func measureReads(_ frames: RawSpan) {
        let count = loop.unmeasuredReads
        loop.unmeasuredReads = 0
        let now = loop.microseconds
        let took = now - input.arrivedAt
        if loop.watch.isSlow(took) { reportReads(frames, count, at: now) }
        let microseconds = UInt64(max(0, took))
        loop.times.reads.add(microseconds, times: count)
        recordLatency(UInt32(clamping: microseconds / 1_000), times: count)
    }

    func report(_ request: RequestPipeline.Request, _ completion: Completion) {
        let time = replica.deliveredAt
        let isSlow = loop.watch.isSlow(time - request.startMicroseconds)
        guard isSlow || request.isTraced, request.opcode != .createSession else { return }
        var report = RequestReport(
            .zookeeper,
            kind: "\(request.opcode)",
            subject: subject(of: request),
            client: session.header.client.endpoint,
            began: request.startMicroseconds,
            ended: time
        )
        if case .applied(let index, _) = completion {
            report.index = replica.restores.entry(ofClientIndex: index)
        }
        report.isTraced = request.isTraced
        loop.watch.deliver(report)
    }

    /// - Parameter request: the one that left the pipeline last.
    private func subject(of request: RequestPipeline.Request) -> String {
        if request.pathBytes > 0 { return pipeline.paths.lastRemoved }
        if case .path(let path) = request.detail { return String(decoding: path, as: UTF8.self) }
        guard let command = request.payload else { return "" }
        do throws(CommandError) {
            let summary = try CommandSummary(decoding: command.rawSpan)
            return summary.paths.first?.text ?? ""
        } catch {
            // The report then has no path.
            return ""
        }
    }

    /// One report for all of them, which names the first.
    private func reportReads(_ frames: RawSpan, _ count: UInt64, at time: Int64) {
        let (kind, subject) = Self.firstRead(frames) ?? ("read", "")
        var report = RequestReport(
            .zookeeper,
            kind: kind,
            subject: subject,
            client: session.header.client.endpoint,
            began: input.arrivedAt,
            ended: time
        )
        report.companions = count - 1
        loop.watch.deliver(report)
    }

    private static func firstRead(_ frames: RawSpan) -> (kind: String, subject: String)? {
        var reader = SpanReader(frames)
        do throws(BytesError) {
            while true {
                let length = Int(try reader.integer(as: Int32.self))
                if let read = read(try reader.bytes(length)) { return read }
            }
        } catch {
            // The last frame was passed.
            return nil
        }
    }

    private static func read(_ frame: RawSpan) -> (kind: String, subject: String)? {
        var reader = JuteReader(frame)
        do throws(JuteError) {
            let request = try RequestHeader(&reader)
            guard let opcode = Opcode(rawValue: request.opcode), opcode.row.work == .readsPath
            else {
                return nil
            }
            return ("\(opcode)", String(decoding: try reader.text().copiedBytes(), as: UTF8.self))
        } catch {
            return nil
        }
    }
}
