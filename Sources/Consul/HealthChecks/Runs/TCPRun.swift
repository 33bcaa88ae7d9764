import Bytes

/// Opens a connection to a service, and closes it.
final class TCPRun: ProbeRun {
    private let connection: ServiceConnection
    private let name: String

    init(_ plan: CheckPlan, _ context: ProbeContext, _ address: HostPort, isSecured: Bool) {
        let tls = isSecured ? TLSChoice(plan, applicationProtocol: nil) : nil
        name = isSecured ? "TCP+TLS" : "TCP"
        connection = ServiceConnection(context, to: address, tls)
        super.init(plan, context)
    }

    override func begin() {
        connection.open(until: deadline) { opened in
            switch opened {
            case .success: self.end(.passing("\(self.name) connect \(self.plan.target): Success"))
            case .failure(let error): self.end(.critical(error.text))
            }
        }
    }

    override func release() { connection.close() }

    override var lateOutcome: ProbeOutcome { .critical(connection.timeoutError.text) }
}
